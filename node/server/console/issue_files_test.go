//go:build e2e

package console_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An archive is an issueOffice whose authority has sealed files. Its neighbour lists one of its
// certificates too.
type archive struct {
	issueOffice
	neighbour  *trusttest.Authority
	files      map[string][]byte // by name
	identifier string            // of licence.ofd
}

// Officers affirm and revoke sealed files in the browser. Each step builds on those before it.
func TestIssueFiles(t *testing.T) {
	a := newArchive(t)
	a.signIn()
	a.affirmMany()                       // five good files become valid in another province; four bad ones are skipped
	a.revokeOne()                        // both revisions of a file that was sealed twice become invalid
	a.affirmAgain()                      // records nothing, and the revoked file stays invalid
	a.handOverCertificate()              // the page says that a renewed seal certificate is not enrolled
	a.affirmUnderSharedCertificate()     // a file that one authority has affirmed is refused to the other
	a.approveAsSecondOfficer()           // a new date, a revocation and a correction each wait for approval
	a.affirmThreeVersions()              // only the highest version of the licence ends up valid
	a.reinstateWhileHeartbeatIsOverdue() // the files stay indeterminate until the next heartbeat
	a.assertBadDraftsAreRefused()
	a.assertTableOfDigestsIsRefused()
	a.showExpiringCertificate() // the home screen asks for its renewal
	a.revokeCertificate()       // a file's verdict and the home screen follow the certificate's status
}

func newArchive(t *testing.T) *archive {
	types := []string{"11100000000013338W011"}
	code := trusttest.AuthorityCode("310000", 1)
	grants := []trusttest.AuthorityConfig{
		{ID: "police", Code: code, Types: types, Operated: true},
		{ID: "neighbour", Types: types, Operated: true},
		{ID: "platform", Code: code, Types: types, Operated: true},
	}
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{
			Province:      "310000",
			HasSubjectKey: true,
			Authorities:   grants,
			Configure:     func(c *config.Config) { c.API.TrustedProxies = []string{"127.0.0.1/32"} },
		},
		{Province: "520000"},
	}})
	authorities := f.Provinces["310000"].Authorities
	a := &archive{
		issueOffice: issueOffice{
			T:          t,
			federation: f,
			localNode:  f.Nodes()[0],
			remoteNode: f.Nodes()[1],
			police:     authorities[0],
		},
		neighbour:  authorities[1],
		identifier: trusttest.Must(identifier.NewLicence(types[0], code, "1", 1)).Text(),
	}
	platform := authorities[2]
	a.publishTrustList(func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].Formats = []string{"HT1", "OFD", "PDF"}
			l.Anchors[i].Name = "上海市公安局"
			l.Anchors[i].StatusCoverage.PositiveSince = l.Anchors[i].StatusCoverage.Since
		}

		i := slices.IndexFunc(l.Anchors, func(anchor list.Anchor) bool { return anchor.ID == a.neighbour.ID })
		l.Anchors[i].Name = "上海市交通委员会"
		shared := l.Anchors[i]
		shared.ID = "shared"
		shared.Certificate = platform.Certificate.Raw
		l.Anchors = append(l.Anchors, shared)
	})

	a.sealFiles(platform)
	return a
}

func (a *archive) sealFiles(platform *trusttest.Authority) {
	value := func(by *trusttest.Authority) ofdtest.Value {
		signer := ofdtest.Identity{Certificate: by.Certificate, Key: by.Key}
		return ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: a.federation.Now()}
	}

	newPermit := func(text string, signers ...*trusttest.Authority) []byte {
		file := pdfbuild.New(pdfbuild.Page{Lines: []string{text}})
		for _, by := range signers {
			file = pdftest.Seal(a, file, pdftest.SignatureSpec{Value: value(by)})
		}

		return file.Data
	}

	licence := ofdtest.Files(specimen.Document("证照名称", "机动车驾驶证", "证照标识", a.identifier, "持证主体", holderName))
	licence = licence.Sign(a, ofdtest.SignOptions{Value: value(a.police)})
	a.files = map[string][]byte{
		"one.pdf":     newPermit("Permit 1", a.police),
		"two.pdf":     newPermit("Permit 2", a.police, a.police),
		"three.pdf":   newPermit("Permit 3", a.police),
		"licence.ofd": licence.Zip(a),
		"altered.ofd": licence.WithFile(ofdbuild.PageFile, slices.Concat(licence.Data(ofdbuild.PageFile), []byte(" "))).
			Zip(a),
		"changed.pdf": append(newPermit("Permit 4", a.police), "% later\n"...),
		"others.pdf":  newPermit("Permit 5", a.neighbour),
		"shared.pdf":  newPermit("Permit 6", platform),
		"late.pdf":    newPermit("Permit 7", a.police),
		"notes.doc":   []byte("no licence"),
	}
	a.files["copy.pdf"] = a.files["one.pdf"]

	for version := 1; version <= 3; version++ {
		name := trusttest.Must(identifier.NewLicence(a.police.Types[0], a.police.Code, "2", version)).Text()
		document := ofdtest.Files(specimen.Document("证照名称", "机动车驾驶证", "证照标识", name, "证照有效期截止日期", "20991231"))
		a.files[fmt.Sprintf("v%d.ofd", version)] = document.Sign(a, ofdtest.SignOptions{Value: value(a.police)}).Zip(a)
	}
}

func (a *archive) publishTrustList(edit func(*list.List)) {
	a.Helper()
	draft := a.federation.Provinces["310000"].DraftList()
	edit(draft)
	if err := a.federation.Publish(a.Context(), draft); err != nil {
		a.Fatal(err)
	}
}

// dropFiles makes its own event, because only the newest Chromium can be told to drag files.
func (a *archive) dropFiles(p *browsertest.Page, names ...string) {
	a.Helper()
	files := map[string][]byte{}
	for _, name := range names {
		files[name] = a.files[name]
	}

	p.Eval(fmt.Sprintf(`{
		const dataTransfer = new DataTransfer();
		for (const [name, data] of Object.entries(%s)) {
			dataTransfer.items.add(new File([Uint8Array.from(atob(data), (c) => c.charCodeAt(0))], name));
		}
		document.dispatchEvent(new DragEvent("drop", { dataTransfer }));
	}`, trusttest.Must(json.Marshal(files))), nil)
}

// waitForRow waits until the row of a file has all texts.
func waitForRow(p *browsertest.Page, name string, texts ...string) {
	for _, text := range texts {
		p.WaitFor(fmt.Sprintf(`audit.find("tr", %q).innerText.includes(%q)`, name, text))
	}
}

// waitForRemoteResult waits until the other province has a result for each file.
func (a *archive) waitForRemoteResult(want verdict.Result, names ...string) {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), time.Minute)
	defer cancel()

	for _, name := range names {
		var v *verdict.Verdict
		err := nodetest.WaitFor(ctx, name+" is "+string(want), func() (_ bool, err error) {
			v, err = a.remoteNode.Client.Verify(a.Context(), verdict.Request{Credential: string(a.files[name])})
			return err == nil && v.Result == want, err
		})
		if err != nil {
			a.Fatalf("%v; the verdict is %+v", err, v)
		}
	}
}

func (a *archive) searchFor(text string) {
	a.li.Press("查找")
	a.li.Fill("#q", text)
	a.li.SendKeys(kb.Enter)
}

// signIn also tries a digest and a printed number, under which a revocation would reach nothing.
func (a *archive) signIn() {
	a.li = a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "li", a.police.Code))
	waitForIssueScreen(a.li, "尚未确认任何文件", "home")
	for _, text := range []string{strings.Repeat("ab", 32), "沪交运管许可字310101000123号"} {
		a.li.Navigate(browsertest.ConsoleURL(a.localNode, "issue.html"))
		a.searchFor(text)
		a.li.WaitForText(".notice", "不是证照标识")
	}

	a.li.AssertScreenAccessibleAndErrorFree("issue-printed-number")
}

// affirmMany has bad files among the good ones, and loses the response.
func (a *archive) affirmMany() {
	li := a.li
	good := []string{"one.pdf", "two.pdf", "three.pdf", "licence.ofd", "copy.pdf"}
	a.dropFiles(li, append(good, "altered.ofd", "changed.pdf", "others.pdf", "notes.doc")...)
	waitForRow(li, "one.pdf", "无法判定")
	waitForRow(li, "licence.ofd", holderName, "无法判定", "缺少有效期")
	fillEmptyDates(li, "2099-11-22")
	li.WaitForText(".says .what", "确认签发：5 份文件")
	waitForIssueScreen(li, "由本机关为文件担保", "files")
	li.Press("向全国发布")
	li.WaitForText(".messages", "尚未提交")
	a.assertBatchCount(0)

	li.Eval("batches.pass = 0", nil)
	tickAndPress(li, "向全国发布")
	waitForIssueScreen(li, "提交结果尚未确认", "files-cut-off")
	li.Eval("batches.pass = Infinity", nil)
	waitForIssueScreen(li, "9 份文件，5 份已确认签发", "files-results")
	waitForRow(li, "one.pdf", "2099-11-22", "已记录")
	waitForRow(li, "licence.ofd", "2099-11-22", "已记录")
	waitForRow(li, "altered.ofd", "不办理", "签名")
	waitForRow(li, "changed.pdf", "不办理", "改动")
	waitForRow(li, "others.pdf", "不办理", "签发机关")
	waitForRow(li, "notes.doc", "不办理")
	a.assertBatchCount(1)
	a.waitForRemoteResult(verdict.Valid, good...)
	a.waitForRemoteResult(verdict.Indeterminate, "others.pdf", "v1.ofd")
}

// revokeOne takes the file that was sealed twice, whose first revision must be revoked too.
func (a *archive) revokeOne() {
	li := a.li
	li.Press("two.pdf")
	li.WaitForText(".viewer", "保存已签章的内容")
	waitForIssueScreen(li, "该单位声明其有效", "file")
	li.Press("吊销、注销")
	li.WaitForText(".says .what", "two.pdf")
	li.AssertScreenAccessibleAndErrorFree("issue-file-revoke")
	tickAndPress(li, "向全国发布")
	waitForIssueScreen(li, "全国已吊销", "file-revoked")
	li.WaitForText(".verdict .word", "无效")

	revisions := bytes.SplitAfter(a.files["two.pdf"], []byte("%%EOF\n"))
	a.files["cut.pdf"] = slices.Concat(revisions[:len(revisions)-2]...)
	for _, name := range []string{"two.pdf", "cut.pdf"} {
		a.assertRemoteVerdict(string(a.files[name]), verdict.Invalid, "证照已被吊销")
	}
}

func (a *archive) affirmAgain() {
	li := a.li
	a.dropFiles(li, "one.pdf", "two.pdf", "licence.ofd")
	tickAndPress(li, "向全国发布")
	waitForRow(li, "one.pdf", "无变化", "2099-11-22")
	waitForRow(li, "licence.ofd", "无变化")
	waitForRow(li, "two.pdf", "无效", "不办理")
	a.assertBatchCount(2)
}

func (a *archive) handOverCertificate() {
	signer := ofdtest.NewAuthority(a, "").Signer
	value := ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: a.federation.Now()}
	a.files["renewed.pdf"] = pdftest.Seal(a, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data

	page := a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "ouyang", a.police.Code))
	page.WaitFor(`!!document.querySelector("#q")`)
	a.dropFiles(page, "one.pdf", "renewed.pdf")
	waitForRow(page, "renewed.pdf", "签章证书尚未登记")
	page.Press("renewed.pdf")
	waitForIssueScreen(page, "签章证书尚未登记", "file-unlisted")

	page.Eval(keepDownloads, nil)
	page.Press("下载证书")
	page.Eval(`void saved.text().then((text) => { window.savedText = text })`, nil)
	want := signedranges.EncodeCertificates([]*certs.Certificate{signer.Certificate})
	page.WaitFor(fmt.Sprintf("window.savedText === %q", want))
}

func (a *archive) affirmUnderSharedCertificate() {
	neighbour := a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "zhao", a.neighbour.Code))
	neighbour.WaitForText("h1", "尚未确认任何文件")
	for _, p := range []*browsertest.Page{a.li, neighbour} {
		a.dropFiles(p, "shared.pdf")
		p.Press("确认")
		p.Fill(dateField("shared.pdf"), "长期")
		p.WaitForText(".says", "由多个机关共用")
	}

	waitForIssueScreen(neighbour, "由本机关为文件担保", "file-shared")
	tickAndPress(neighbour, "向全国发布")
	neighbour.WaitForText("h1", "1 份已确认签发")
	tickAndPress(a.li, "向全国发布")
	waitForRow(a.li, "shared.pdf", "不办理", "另一机关")
	a.assertBatchCount(3)
}

func (a *archive) approveAsSecondOfficer() {
	a.publishTrustList(func(l *list.List) { l.ApprovalAbove = 100 })
	li := a.li

	// A first affirmation needs no approval, but a different expiry date does.
	a.dropFiles(li, "late.pdf", "one.pdf")
	fillEmptyDates(li, "长期")
	tickAndPress(li, "向全国发布")
	li.WaitForText("h1", "2 份已确认签发")
	li.Press("one.pdf")
	li.Press("修改有效期")
	li.Fill(dateField("one.pdf"), "长期")
	tickAndPress(li, "向全国发布")
	waitForIssueScreen(li, "0 份已确认签发", "files-proposed")
	waitForRow(li, "one.pdf", "等待复核", "2099-11-22")
	a.waitForRemoteResult(verdict.Valid, "late.pdf")

	li.Press("返回首页")
	li.WaitForText("h1", "有 3 项待办事项") // the proposal, and the earlier refusals of unaffirmed and unlisted files
	a.dropFiles(li, "three.pdf")
	li.Press("吊销、注销")
	tickAndPress(li, "提请复核")
	li.WaitForText("h1", "等待复核")
	a.assertBatchCount(4)

	wang := a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "wang", a.police.Code))
	wang.WaitForText("h1", "有 4 项待办事项")
	wang.Eval(`audit.find("tr", "吊销").querySelector("button").click()`, nil)
	wang.WaitForText(".notice", "复核事项不含姓名")
	a.dropFiles(wang, "one.pdf")
	wang.WaitForText(".notice", "与您提供的证照不符")
	a.dropFiles(wang, "three.pdf")
	waitForIssueScreen(wang, "three.pdf", "file-approval")
	tickAndPress(wang, "同意")
	wang.WaitForText("h1", "全国已吊销")
	li.WaitForText("h1", "全国已吊销")
	a.assertRemoteVerdict(string(a.files["three.pdf"]), verdict.Invalid, "证照已被吊销")

	// A correction reaches both signed ranges. This time the second officer begins with the file.
	a.dropFiles(li, "two.pdf")
	li.Press("更正")
	tickAndPress(li, "提请复核")
	li.WaitForText("h1", "等待复核")
	a.dropFiles(wang, "two.pdf")
	wang.Press("查看复核事项")
	waitForIssueScreen(wang, "只涉及您提供的证照", "file-correction")
	wang.Fill("#confirm", "2")
	wang.Press("同意")
	li.WaitForText("h1", "全国有效")
	a.assertRemoteVerdict(string(a.files["two.pdf"]), verdict.Valid, noAnnouncedReason)
}

// delayFirstDraft holds the response about the first of three files until the other two are drafted.
// It keeps that draft, and the body of the proposal.
const delayFirstDraft = `{
	const real = fetch;
	let draftCount = 0;
	let release;
	const othersDrafted = new Promise((resolve) => (release = resolve));
	window.fetch = async (path, init) => {
		const number = String(path).includes("status-drafts?") && ++draftCount;
		const response = await real(path, init);
		if (number === 1) [window.firstDraft] = await Promise.all([response.clone().json(), othersDrafted]);
		if (number === 3) release();
		if (path === "../v1/status-proposals" && init.body) window.proposed = JSON.parse(init.body);
		return response;
	};
}`

// affirmThreeVersions affirms all versions of one licence at once. The proposal follows the order of
// the list, however the drafts arrive, and the second officer can start from any of its files.
func (a *archive) affirmThreeVersions() {
	a.dropFiles(a.li, "v1.ofd", "v2.ofd", "v3.ofd")
	a.li.Eval(delayFirstDraft, nil)
	tickAndPress(a.li, "向全国发布")
	waitForRow(a.li, "v3.ofd", "等待复核")

	var isInListOrder bool
	a.li.Eval("proposed.events[0].subject === firstDraft.events[0].subject", &isInListOrder)
	if !isInListOrder {
		a.Error("the proposal does not begin with the first file of the list")
	}

	qian := a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "qian", a.police.Code))
	qian.WaitForText("h1", "待办事项")
	for _, c := range []struct{ file, notice string }{
		{"v3.ofd", "li 已提请确认签发"},
		{"v2.ofd", "li 已提请变更"},
		{"v1.ofd", "li 已提请变更"},
	} {
		a.dropFiles(qian, c.file)
		qian.WaitForText(".about", c.file)
		qian.WaitForText("#main", c.notice)
	}

	qian.Press("查看复核事项")
	qian.Fill("#confirm", "8")
	qian.Press("同意")
	qian.WaitForText("h1", "全国已变更")
	a.waitForRemoteResult(verdict.Invalid, "v1.ofd", "v2.ofd")
	a.waitForRemoteResult(verdict.Valid, "v3.ofd")
}

// reinstateWhileHeartbeatIsOverdue has a source whose last heartbeat is older than the interval.
func (a *archive) reinstateWhileHeartbeatIsOverdue() {
	li := a.li
	a.dropFiles(li, "one.pdf", "licence.ofd")
	clickOn(li, "#suspend")
	clickOn(li, "#select-all")
	tickAndPress(li, "向全国发布：暂扣")
	li.WaitForText("h1", "2 份已暂扣")
	a.waitForRemoteResult(verdict.Invalid, "one.pdf", "licence.ofd")

	a.publishTrustList(func(l *list.List) {
		for i := range l.Anchors {
			if l.Anchors[i].Authority == a.police.Code {
				l.Anchors[i].StatusCoverage.Interval = 3600
			}
		}
	})
	a.sendHeartbeatWithAge(2 * time.Hour)

	for _, name := range []string{"one.pdf", "licence.ofd"} {
		a.dropFiles(li, name)
		li.Press("解除暂扣")
		tickAndPress(li, "向全国发布")
		li.WaitForText("h1", "已记录，各省均已收到")
		li.WaitForText(".verdict .word", "无法判定")
		a.waitForRemoteResult(verdict.Indeterminate, name)
	}

	waitForIssueScreen(li, "与本次声明不一致", "file-not-in-force")
	li.Press("返回证照")
	li.WaitForText(".viewer", holderName)
	waitForIssueScreen(li, "无法判定", "file-overdue")
	a.searchFor(a.identifier)
	waitForIssueScreen(li, "该证照目前不能通过核验", "identifier-overdue")

	li.Press("返回首页")
	li.WaitForText(".todo", "数据源 main 自")
	waitForIssueScreen(li, "目前不能通过核验", "home-overdue")

	a.sendHeartbeatWithAge(0)
	li.Navigate(browsertest.ConsoleURL(a.localNode, "issue.html"))
	li.WaitForText("h1", "本机关状态正常")
	a.waitForRemoteResult(verdict.Valid, "one.pdf", "licence.ofd")
}

// assertBadDraftsAreRefused asks for what the page does not offer.
func (a *archive) assertBadDraftsAreRefused() {
	for _, tt := range []struct{ name, query, want string }{
		{"changed.pdf", "kind=affirmation&status=valid", "改动"},
		{"three.pdf", "kind=affirmation&status=valid", "只有恢复"},
		{"three.pdf", "status=suspended", "--corrects"},
		{"altered.ofd", "status=revoked", "签名"},
		{"others.pdf", "status=revoked", "签发机关"},
		{"one.pdf", "kind=affirmation&status=valid&expires=2099-02-30", "2031-11-22"},
		{"one.pdf", "kind=affirmation&status=revoked", "kind"},
	} {
		var got string
		a.li.Eval(fmt.Sprintf(`import("/console/issue/requests.js").then(({ postFile }) => {
			const file = new Blob([Uint8Array.from(atob(%s), (c) => c.charCodeAt(0))]);
			return postFile("status-drafts?%s", file).then(() => "a draft", (error) => error.message);
		})`, trusttest.Must(json.Marshal(a.files[tt.name])), tt.query), &got)
		if !strings.Contains(got, tt.want) {
			a.Errorf("drafting %s for %s = %q, want a refusal with %q", tt.query, tt.name, got, tt.want)
		}
	}
}

// showExpiringCertificate follows an additional authority from before its enrolment to its suspension.
func (a *archive) showExpiringCertificate() {
	const day = 24 * 60 * 60
	now := a.federation.Now()
	home := a.federation.Provinces["310000"]
	code := trusttest.AuthorityCode(home.Code, 9)
	p := a.openSignedIn(a.localNode, browsertest.AddToken(a, a.localNode, "sun", code))
	p.WaitForText(".state", "信任清单中没有本机关")

	template := certs.Template{
		CommonName:       "transport",
		OrganizationCode: code,
		NotBefore:        now - 300*day,
		NotAfter:         now + 20*day,
	}
	anchor := trusttest.Anchor("transport", code, home.CA.Certify(template, trusttest.NewKey().Public()))
	anchor.CredentialTypes = a.police.Types
	anchor.StatusSigner = list.SignerOperator
	a.publishTrustList(func(l *list.List) { l.Anchors = append(l.Anchors, anchor) })
	p.Navigate(browsertest.ConsoleURL(a.localNode, "issue.html"))
	waitForIssueScreen(p, "）需要续期", "home-certificate")

	a.publishTrustList(func(l *list.List) {
		i := slices.IndexFunc(l.Anchors, func(listed list.Anchor) bool { return listed.ID == anchor.ID })
		l.Anchors[i].History = []list.Period{{Status: anchor.Status, Since: anchor.Since}}
		l.Anchors[i].Status = list.Suspended
		l.Anchors[i].Since = now
	})
	p.Navigate(browsertest.ConsoleURL(a.localNode, "issue.html"))
	p.WaitForText("h1", "有证照不能通过核验")
}

// assertTableOfDigestsIsRefused has a file's digest in a table, where a revocation would reach nothing.
func (a *archive) assertTableOfDigestsIsRefused() {
	a.li.Eval(`import("/console/issue/screen.js").then(({ navigate }) => {
		navigate("upload", new File(["subject,status\n" + "ab".repeat(32) + ",revoked\n"], "digests.csv"));
	})`, nil)
	a.li.WaitForText("table", "列名无法识别")
}

// revokeCertificate first supersedes, then revokes one of the authority's two certificates. The other
// certificate is not its successor.
func (a *archive) revokeCertificate() {
	a.publishTrustList(func(l *list.List) { l.ApprovalAbove = 0 })
	subject := statuslog.CertificateSubject(a.police.Certificate.Issuer(), a.police.Certificate.SerialDER)
	for _, tt := range []struct {
		status, remedy string
		result         verdict.Result
	}{
		{"superseded", "请把续期证书", verdict.Valid},
		{"revoked", "请用新密钥申请证书", verdict.Invalid},
	} {
		event := api.Event{Kind: "certificate", Subject: &subject, Status: tt.status}
		if tt.result == verdict.Invalid {
			event.Effective = &a.police.Certificate.NotBefore
		}

		in := api.Events{Authority: a.police.Code, Events: []api.Event{event}}
		trusttest.Must(a.localNode.Client.PushEvents(a.Context(), a.police.Token, in))
		a.waitForRemoteResult(tt.result, "one.pdf")
		a.li.Navigate(browsertest.ConsoleURL(a.localNode, "issue.html"))
		a.li.WaitForText("h1", "可能无法通过核验")
		a.li.WaitForText(".todo", tt.remedy)
	}
}

func (a *archive) sendHeartbeatWithAge(age time.Duration) {
	profile := trusttest.Must(a.localNode.Client.AuthorityProfile(a.Context(), a.police.Token))
	beat := profile.NewHeartbeat("main", time.Now().Add(-age))
	beat.Batch = profile.LastBatch
	trusttest.Must(a.localNode.Client.PushHeartbeat(a.Context(), a.police.Token, beat))
}
