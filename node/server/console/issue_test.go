//go:build e2e

package console_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

const issueMarkup = "<img src=x>"

// issueEndSession ends the session at the node.
const issueEndSession = `import("/console/lib/session.js").then((session) => session.signOut())`

// issueNetwork lets a test hold or lose the responses to status batches. The node still receives
// and executes every request.
const issueNetwork = `{
	const real = fetch;
	window.batches = { pass: Infinity, hold: null };
	window.fetch = async (path, init) => {
		const response = await real(path, init);
		if (path !== "../v1/status-batches" || !response.ok) return response;
		await batches.hold;
		if (batches.pass-- <= 0) throw new TypeError("lost");
		return response;
	};
}`

// An issueOffice has two officers of one authority at different nodes of a province that requires
// approval.
type issueOffice struct {
	*testing.T
	federation            *nodetest.Federation
	localNode, remoteNode *nodetest.Node
	police, signer        *trusttest.Authority
	li, wang              *browsertest.Page
	liToken               string
}

// Two officers change licences' statuses in the browser. Each step builds on those before it.
func TestIssue(t *testing.T) {
	types := []string{"11100000000013127D001"}
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{
			Province:  "310000",
			NodeCount: 3,
			Authorities: []trusttest.AuthorityConfig{
				{ID: "police", Types: types, Operated: true}, {ID: "signer", Types: types},
			},
		},
		{Province: "520000"},
	}})
	home := f.Provinces["310000"]
	nodes := f.Clusters[0].Nodes
	renamed := home.DraftList()
	renamed.ApprovalAbove = 10_000
	for i := range renamed.Anchors {
		renamed.Anchors[i].Name = "上海市公安局" + issueMarkup
	}

	if err := f.Publish(t.Context(), renamed); err != nil {
		t.Fatal(err)
	}

	o := &issueOffice{
		T:          t,
		federation: f,
		localNode:  nodes[0],
		remoteNode: f.Clusters[1].Nodes[0],
		police:     home.Authorities[0],
		signer:     home.Authorities[1],
	}
	o.liToken = browsertest.AddToken(t, o.localNode, "li", o.police.Code)
	o.wang = o.openSignedIn(nodes[1], browsertest.AddToken(t, o.localNode, "wang", o.police.Code, nodes...))
	o.li = o.openSignedIn(o.localNode, o.liToken)

	code, _ := o.police.Issue()
	o.suspendDespiteFailures(code)  // recorded once, despite an ended session and a lost response
	o.revokeWithApproval(code)      // nothing is recorded until the second officer approves
	o.correctRevocation(code)       // the licence is valid again in the other province
	o.showCommandsToKeyHolder(code) // an authority that signs for itself is shown commands to run
	o.uploadInvalidRows()           // the page reports the faulty rows of a CSV file
	o.resumeInterruptedUpload()     // a colleague finishes it, and no batch is recorded twice
	o.suspendDuringOutages(code)    // the page shows how many provinces have the change so far
}

func (o *issueOffice) openSignedIn(n *nodetest.Node, token string) *browsertest.Page {
	p := browsertest.Open(o.T, browsertest.ConsoleURL(n, "issue.html"), browsertest.PreloadScript(issueNetwork))
	p.SignIn(token)
	return p
}

func waitForIssueScreen(p *browsertest.Page, text, state string) {
	p.WaitForText("#main", text)
	p.AssertScreenAccessibleAndErrorFree("issue-" + state)
}

func scanIntoSearch(p *browsertest.Page, code string) {
	p.WaitFor(`document.querySelector("#q")?.inputMode === "none"`)
	p.Eval(
		fmt.Sprintf(`for (const key of [...%q, "Enter"]) document.dispatchEvent(new KeyboardEvent("keydown", { key }))`,
			code),
		nil,
	)
}

func tickPledge(p *browsertest.Page) {
	p.WaitFor(`document.querySelector("#confirm")`)
	p.Eval(`document.querySelector("#confirm").checked = true`, nil)
}

func tickAndPress(p *browsertest.Page, button string) {
	tickPledge(p)
	p.Press(button)
}

func (o *issueOffice) assertBatchCount(want uint64) {
	o.Helper()
	if got, _, err := o.localNode.ProvinceState(o.Context(), "310000"); err != nil || got.Log.Size != want {
		o.Fatalf("log size = %d, %v, want %d", got.Log.Size, err, want)
	}
}

// noAnnouncedReason accompanies a valid verdict, which has no reason to announce.
const noAnnouncedReason = ""

// assertRemoteVerdict checks the verdict in the other province, and that the page had announced its reason.
func (o *issueOffice) assertRemoteVerdict(code string, want verdict.Result, announced string) {
	o.Helper()
	v, err := o.remoteNode.Client.Verify(o.Context(), verdict.Request{Credential: code})
	if err != nil {
		o.Fatalf("Verify(): %v", err)
	}

	if v.Result != want {
		o.Fatalf("Verify() = %+v, want %s", v, want)
	}

	if want != verdict.Valid && !strings.Contains(announced, v.Reasons[0].ZH) {
		o.Fatalf("the page announced %q, want the reason %q", announced, v.Reasons[0].ZH)
	}
}

// suspendDespiteFailures survives personal data, markup, an ended session, a lost response and a colleague's
// competing change.
func (o *issueOffice) suspendDespiteFailures(code string) {
	li := o.li
	wang := o.wang
	o.assertRemoteVerdict(code, verdict.Valid, noAnnouncedReason)
	scanIntoSearch(li, code)
	waitForIssueScreen(li, "目前有效", "nothing-stated")
	scanIntoSearch(wang, code)
	wang.Press("暂扣")
	li.Press("暂扣")
	li.Press("向全国发布")
	li.WaitForText(".messages", "尚未提交")
	tickPledge(li)
	li.Select("#reason", "查验")
	li.WaitForText(".says .who", issueMarkup)
	li.AssertScreenAccessibleAndErrorFree("issue-reason")
	announced := li.Text(".shown")
	li.Eval("batches.pass = 0", nil)
	li.Eval(issueEndSession, nil)
	li.Press("向全国发布")
	li.WaitForText("h1", "登录已失效")
	o.assertBatchCount(0)
	li.SignIn(o.liToken)
	waitForIssueScreen(li, "不会重复记录", "unknown-outcome")
	li.Eval(issueEndSession, nil) // this time the change is already in the log
	li.WaitForText("h1", "登录已失效")
	li.Eval("batches.pass = 99", nil)
	li.SignIn(o.liToken)
	waitForIssueScreen(li, "全国已暂扣", "progress-all")
	o.assertRemoteVerdict(code, verdict.Invalid, announced)

	tickAndPress(wang, "向全国发布")
	waitForIssueScreen(wang, "另一位经办人已作出决定", "overtaken")
	o.assertBatchCount(1)
	li.Press("返回证照")
	li.WaitForText(".story", "查验")
	li.WaitForText(".now .primary", "解除暂扣")
	li.AssertScreenAccessibleAndErrorFree("issue-suspended")
}

func (o *issueOffice) revokeWithApproval(code string) {
	li := o.li
	wang := o.wang
	li.Press("吊销、注销")
	li.Select("#reason", "违法")
	li.AssertScreenAccessibleAndErrorFree("issue-revoke")
	announced := li.Text(".shown")
	tickAndPress(li, "提请复核")
	waitForIssueScreen(li, "7 天内", "proposed")
	wang.Navigate(browsertest.ConsoleURL(o.federation.Clusters[0].Nodes[1], "issue.html"))
	waitForIssueScreen(wang, "1 件等待复核", "proposals")
	wang.Press("复核")
	waitForIssueScreen(wang, "同意并向全国发布", "approval")
	o.assertBatchCount(1)
	tickAndPress(wang, "同意")
	li.WaitForText("h1", "全国已吊销")
	o.assertRemoteVerdict(code, verdict.Invalid, announced)
	li.Press("返回证照")
	li.WaitFor(`document.querySelector(".now .button").innerText === "更正"`)
	li.AssertScreenAccessibleAndErrorFree("issue-ended")
}

// correctRevocation first withdraws the proposal while the second officer is reading it.
func (o *issueOffice) correctRevocation(code string) {
	li := o.li
	wang := o.wang
	propose := func() {
		li.Press("更正")
		tickAndPress(li, "提请复核")
		li.WaitForText("h1", "等待复核")
		wang.Press("返回首页")
		wang.Press("复核")
		wang.WaitForText("h1", "等待复核")
	}

	propose()
	li.Press("撤回")
	li.WaitForText("h1", "已退回")
	tickAndPress(wang, "同意")
	waitForIssueScreen(wang, "您的决定未予记录", "rejected")
	li.Press("返回证照")
	propose()
	tickAndPress(wang, "同意")
	li.WaitForText("h1", "全国有效")
	o.assertRemoteVerdict(code, verdict.Valid, noAnnouncedReason)
	li.Press("返回证照")
	li.WaitForText("table", "证照已被暂扣")
	waitForIssueScreen(li, "已被更正", "found")
}

func (o *issueOffice) showCommandsToKeyHolder(foreign string) {
	p := o.openSignedIn(o.localNode, o.signer.Token)
	p.Fill("#q", foreign) // as a scanner that inserts its text
	waitForIssueScreen(p, "非本机关签发", "foreign")
	scanIntoSearch(p, foreign[:100])
	p.WaitForText("h1", "无法识别")
	p.Press("English")
	p.WaitForText("label", "Find a credential")
	code, _ := o.signer.Issue()
	scanIntoSearch(p, code)
	p.Press("Revoke")
	waitForIssueScreen(p, "hutong issuer import", "own-key-en")

	// A correction must not reinstate the licence first.
	p.Eval(`import("/console/issue/screen.js").then(({ navigate }) => void navigate("change", {
		query: { credential: "code" },
		subject: "0".repeat(64),
		status: "revoked",
		currentEvent: { position: { position: 7, index: 1 } },
	}, "cancelled"))`, nil)
	p.Select("#reason", "申请注销")
	p.WaitForText(".says code", `hutong issuer revoke FILE --status cancelled --corrects 7/1 --reason 申请注销`)
	p.WaitFor(`document.querySelectorAll(".says code").length === 1`)
}

func (o *issueOffice) writeCSV(text string) string {
	path := filepath.Join(o.TempDir(), "名单.csv")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		o.Fatal(err)
	}

	return path
}

func (o *issueOffice) uploadInvalidRows() {
	li := o.li
	text := "handle,status,reason,effective\r\n"
	for i, rest := range []string{
		`,注销,"期满,""未延续""",`,
		",作废,,",
		"0,吊销,,",
		",吊销,310101199001011234,", // the text is left out
		",吊销,,2026-02-30T00:00:00Z",
		",吊销,,2999-01-01T00:00:00Z",
		`,"吊销,,`,
	} {
		text += fmt.Sprintf("%032x%s\r\n", i, rest)
	}

	li.Press("返回首页")
	li.Press("批量上传")
	li.Upload("#file", o.writeCSV(text+fmt.Sprintf(",,,\r\n%032x,暂扣,,", 0)))
	waitForIssueScreen(li, "8 行中有 6 行有误", "upload-faults")
	li.WaitFor(
		`[...document.querySelector("tbody").rows].map((row) => row.cells[0].innerText).join() === "3,4,6,7,8,10"`)
	li.WaitFor(`!document.querySelector("#confirm") && !document.body.innerText.includes("19900101")`)

	// 失效 in GBK, which is also valid UTF-8
	li.Upload("#file", o.writeCSV(fmt.Sprintf("handle,status\n%032x,\xca\xa7\xd0\xa7\n%032x,02\n", 1, 2)))
	li.Fill("#confirm", "2")
	li.Press("提请复核 2 行")
	li.WaitForText("h1", "等待复核")
	o.assertBatchCount(3)
	o.wang.Press("返回首页")
	o.wang.Press("复核")
	o.wang.Fill("#confirm", "2")
	o.wang.Press("同意")
	li.WaitForText("h1", "各省均已收到")
}

// resumeInterruptedUpload cuts one officer off in the second of three batches. A colleague finishes the file,
// and then the first goes on too.
func (o *issueOffice) resumeInterruptedUpload() {
	text := []byte("暂扣名单\n序号,handle,status\n")
	for i := range 8200 {
		text = fmt.Appendf(text, "%d,%032x,暂扣\n", i+1, 100+i)
	}

	li := o.li
	path := o.writeCSV(string(text))
	for _, p := range []*browsertest.Page{li, o.wang} {
		p.Press("返回首页")
		p.Press("批量上传")
		p.Upload("#file", path)
		p.Fill("#confirm", "8,200")
	}

	li.WaitForText("main", "未读取的列：序号")
	li.AssertScreenAccessibleAndErrorFree("issue-upload-ready")
	li.Eval("batches.hold = new Promise((resolve) => batches.release = resolve); batches.pass = 1", nil)
	li.Press("向全国发布")
	waitForIssueScreen(li, "正在发送", "upload-sending")
	li.Eval("batches.release()", nil)
	waitForIssueScreen(li, "连接中断，已提交 4,096", "upload-cut-off")
	o.wang.Press("向全国发布")
	o.wang.WaitForText("h1", "各省均已收到")
	li.Eval("batches.pass = 99", nil)
	li.WaitForText("h1", "各省均已收到")
	o.assertBatchCount(7)
}

func (o *issueOffice) suspendDuringOutages(code string) {
	li := o.li
	o.wang.Eval(`location.hash = "progress=7"`, nil)
	waitForIssueScreen(o.wang, "暂未查到记录", "progress-none")
	if err := o.remoteNode.Stop(); err != nil {
		o.Fatal(err)
	}

	li.Press("返回首页")
	scanIntoSearch(li, code)
	li.Press("暂扣")
	tickAndPress(li, "向全国发布")
	waitForIssueScreen(li, "2 省中 1 省已暂扣", "progress-some")
	if err := o.remoteNode.Start(); err != nil {
		o.Fatal(err)
	}

	li.WaitForText("h1", "全国已暂扣")
	if err := o.federation.Clusters[0].Nodes[2].Stop(); err != nil {
		o.Fatal(err)
	}

	li.Press("返回证照")
	waitForIssueScreen(li, "1 个节点没有响应", "uses-missing")
	li.WaitForText("#main", "以下时段的记录可能不完整")
	li.WaitFor(`[...document.querySelectorAll("td")].some((cell) => cell.textContent === "各地")`)
}
