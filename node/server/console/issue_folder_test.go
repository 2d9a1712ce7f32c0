//go:build e2e

package console_test

import (
	"crypto/rand"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// captureExports stores the last exported table in window.exported instead of saving it.
const captureExports = `{
	const create = URL.createObjectURL;
	URL.createObjectURL = (blob) => create(blob.type === "text/csv" ? (window.exported = blob) : blob);
	HTMLAnchorElement.prototype.click = () => {};
}`

// warnsBeforeLeaving is true if the browser would ask before it closes the page.
const warnsBeforeLeaving = `!dispatchEvent(new Event("beforeunload", { cancelable: true }))`

// A folderTest is an archive whose files are on the disk, with an officer's page in one language.
type folderTest struct {
	*archive
	dir      string
	language string
	page     *browsertest.Page
}

func newFolderTest(t *testing.T, language string) *folderTest {
	return &folderTest{archive: newArchive(t), dir: t.TempDir(), language: language}
}

// signInAt opens the page of a new officer at the node's address base.
func (f *folderTest) signInAt(base, officer string) *browsertest.Page {
	p := browsertest.Open(f.T, base+"/console/issue.html?lang="+f.language, browsertest.PreloadScript(captureExports))
	p.SignIn(browsertest.AddToken(f, f.localNode, officer, f.police.Code))
	p.WaitFor(`document.querySelector("#q")`)
	return p
}

func (f *folderTest) localize(zh, en string) string {
	if f.language == "en" {
		return en
	}

	return zh
}

// waitForScreen waits for a text, and audits the screen.
func (f *folderTest) waitForScreen(state, zh, en string) {
	f.Helper()
	f.page.WaitForText("#main", f.localize(zh, en))
	f.page.AssertScreenAccessibleAndErrorFree("folder-" + state + "-" + f.language)
}

func (f *folderTest) press(zh, en string) {
	f.Helper()
	f.page.Press(f.localize(zh, en))
}

func (f *folderTest) saveFile(name string, data []byte) {
	f.files[name] = data
	if err := os.WriteFile(filepath.Join(f.dir, name), data, 0o600); err != nil {
		f.Fatal(err)
	}
}

func (f *folderTest) signature() ofdtest.Value {
	signer := ofdtest.Identity{Certificate: f.police.Certificate, Key: f.police.Key}
	return ofdtest.Value{Form: ofdtest.FormMessage, Signer: signer, Time: f.federation.Now()}
}

// savePDF seals a permit once for each name, and saves each revision.
func (f *folderTest) savePDF(text string, names ...string) {
	file := pdfbuild.New(pdfbuild.Page{Lines: []string{text}})
	for _, name := range names {
		file = pdftest.Seal(f, file, pdftest.SignatureSpec{Value: f.signature()})
		f.saveFile(name, file.Data)
	}
}

func (f *folderTest) saveOFD(name string, document ofdtest.Files) {
	f.saveFile(name, document.Sign(f, ofdtest.SignOptions{Value: f.signature()}).Zip(f))
}

// goHome opens the home screen without reloading the page.
func goHome(p *browsertest.Page) {
	p.Eval(`import(new URL("issue/screen.js", location)).then(({ navigate }) => void navigate("home"))`, nil)
}

// chooseFiles gives files from the disk to the home screen.
func (f *folderTest) chooseFiles(p *browsertest.Page, names ...string) {
	var paths []string
	for _, name := range names {
		paths = append(paths, filepath.Join(f.dir, name))
	}

	goHome(p)
	p.Upload("#files", paths...)
}

func (f *folderTest) pasteOnHomeScreen(text string) {
	goHome(f.page)
	f.page.Eval(fmt.Sprintf(`{
		const event = new Event("paste");
		event.clipboardData = { getData: () => %q, files: [] };
		document.dispatchEvent(event);
	}`, text), nil)
}

func dateField(name string) string { return fmt.Sprintf(`.date[aria-label$=" %s"]`, name) }

func clickOn(p *browsertest.Page, selector string) {
	p.WaitFor(fmt.Sprintf(`audit.focus(%q, "")`, selector))
	p.Eval(`document.activeElement.click()`, nil)
}

// confirmChange ticks the pledge and confirms in one step, because a date that the node has just
// parsed clears the pledge.
func confirmChange(p *browsertest.Page) {
	p.WaitFor(`document.querySelector("#confirm")`)
	p.Eval(`document.querySelector("#confirm").click(); document.querySelector("button.destructive").click()`, nil)
}

// fillEmptyDates gives a date to every row that has none.
func fillEmptyDates(p *browsertest.Page, date string) {
	p.Fill("#expires", date)
	clickOn(p, ".tools button")
	p.WaitFor(`[...document.querySelectorAll("td .date")].every((field) => field.value)`)
}

// neverExpires is the last day of a permanent file.
const neverExpires = ""

// assertExpiry checks the last day of a file in the other province.
func (f *folderTest) assertExpiry(name, want string) {
	f.Helper()
	v := trusttest.Must(f.remoteNode.Client.Verify(f.Context(), verdict.Request{Credential: string(f.files[name])}))
	got := ""
	if !v.Credential.Expires.IsZero() {
		got = time.Unix(int64(v.Credential.Expires), 0).In(trust.ChinaZone).Format(time.DateOnly)
	}

	if got != want {
		f.Errorf("the expiry date of %s = %q, want %q", name, got, want)
	}
}

// exportLedger saves the ledger as ledger.csv, and returns its rows by their first cell.
func (f *folderTest) exportLedger() map[string][]string {
	f.Helper()
	f.press("导出台账", "Export the ledger")
	var text string
	f.page.Eval(`exported.arrayBuffer().then((b) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(b))`, &text)
	f.saveFile("ledger.csv", []byte(text))
	text, hasMark := strings.CutPrefix(text, "\ufeff")
	if !hasMark {
		f.Error("the ledger has no byte order mark, so Excel would read it as GBK")
	}

	rows := map[string][]string{}
	for _, row := range trusttest.Must(csv.NewReader(strings.NewReader(text)).ReadAll()) {
		rows[row[0]] = row
	}

	return rows
}

const formulaName = "=1+1,许可.pdf"

var smallFolder = []string{formulaName, "a.pdf", "b.pdf", "c.pdf", "d.pdf", "e.pdf", "f.ofd"}

// TestFolder manages a small archive through nginx with the shipped configuration. An officer works
// through seven sealed files in the browser, and another province verifies them. Each step builds on those
// before it.
func TestFolder(t *testing.T) {
	for _, language := range []string{"zh", "en"} {
		t.Run(language, func(t *testing.T) {
			f := newFolderTest(t, language)
			site := servers.NginxSite{
				ConfigFile: "../../../deploy/nginx/hutong.conf",
				Nodes:      []string{f.localNode.APIAddress()},
				Path:       "/hutong",
				Port:       trusttest.Must(freeports.Allocate(1))[0],
			}
			servers.StartForTest(t, site.Start)
			f.page = f.signInAt(fmt.Sprintf("https://%s:%d/hutong", browsertest.RemoteHost, site.Port), "li")
			for _, name := range smallFolder[:6] {
				f.savePDF("Permit "+rand.Text(), name)
			}

			f.saveOFD("f.ofd", ofdtest.Files(specimen.Document("证照名称", "采矿许可证", "有效期至", "20970304")))
			f.waitForScreen("home-empty", "尚未确认任何文件", "No files have been affirmed yet")

			f.typeDates()                 // a file with an unreadable expiry date is skipped
			f.leaveAndReturn()            // the typed dates are kept
			f.affirmWithOwnDates()        // each affirmed file gets its own expiry date
			f.dropAgainAndExport()        // nothing is recorded twice, and the exported ledger lists the files
			f.previewSingleFile()         // the preview says that the date in the file applies
			f.refuseTables()              // uploading the ledger as a table of changes records nothing
			f.confirmOutdatedList()       // files that a colleague has changed meanwhile are shown as conflicts
			f.revokeLostFile()            // its row in the ledger is enough to make it invalid
			f.promiseOnlyWhatWasChecked() // the page warns if a revocation leaves the holder's file valid
			f.withdrawOneCopy()           // that file becomes superseded
			f.correctToFinalStatus()      // the correction ends in a revocation
			f.showActivity()              // the changes of officers and of the connector are listed
			f.rejectConnectorProposal()   // the page says that the table's row needs correcting
			f.showHeldChange()            // a change that awaits confirmation is a task
			f.assertNoChecksCounted()
		})
	}
}

// typeDates walks through the list with the keyboard, with each document beside it.
func (f *folderTest) typeDates() {
	p := f.page
	f.chooseFiles(p, smallFolder...)
	clickOn(p, `[aria-label="d.pdf"]`)
	p.WaitFor(fmt.Sprintf(`audit.focus(%q, "")`, dateField("a.pdf")))
	p.SendKeys(kb.F2)
	for _, row := range [][2]string{
		{"a.pdf", "2098年6月30日"}, {"b.pdf", "2099/1/2"}, {"c.pdf", "20240630"}, {"e.pdf", "2099-02-30"},
	} {
		p.WaitForText(".preview h2", row[0])
		p.WaitFor(`document.querySelector(".preview .paper")`)
		p.WaitFor(fmt.Sprintf(`document.activeElement.matches(%q)`, dateField(row[0])))
		p.Fill(dateField(row[0]), row[1])
		p.SendKeys(kb.Enter)
	}

	p.WaitFor(`document.querySelector(".preview img") && document.activeElement.value === "2097-03-04"`)
	waitForRow(p, "e.pdf", f.localize("日期无法识别", "Skipped: invalid date"))
}

// leaveAndReturn keeps the typed dates while a file is open, and while another folder is offered.
func (f *folderTest) leaveAndReturn() {
	p := f.page
	p.Press("b.pdf")
	p.WaitFor(`document.querySelector(".verdict")`)
	p.WaitFor(warnsBeforeLeaving)
	p.Eval("history.back()", nil)
	p.WaitFor(`document.activeElement.value === "2099/1/2"`)

	f.chooseFiles(p, "a.pdf", "b.pdf")
	f.waitForScreen("discard", "已填的 4 个日期尚未提交", "Dates entered but not yet sent: 4")
	f.press("返回文件清单", "Back to the list")
	f.waitForScreen("review", "确认签发：4 份文件", "Affirm: 4 files")
}

func (f *folderTest) affirmWithOwnDates() {
	p := f.page
	confirmChange(p)
	f.waitForScreen("results", "7 份文件，4 份已确认签发", "4 of 7 files affirmed")
	waitForRow(p, "c.pdf", f.localize("已记录；已过有效期", "Recorded; its expiry date has passed"))
	f.waitForRemoteResult(verdict.Valid, "a.pdf", "b.pdf", "f.ofd")
	f.waitForRemoteResult(verdict.Invalid, "c.pdf")
	f.waitForRemoteResult(verdict.Indeterminate, formulaName, "d.pdf", "e.pdf")
	f.assertExpiry("a.pdf", "2098-06-30")
	f.assertExpiry("b.pdf", "2099-01-02")
	f.assertExpiry("c.pdf", "2024-06-30")
	f.assertExpiry("f.ofd", "2097-03-04")

	// The corrected row does not renew the expired one.
	f.press("继续办理", "Continue with the list")
	p.Fill(dateField("e.pdf"), f.localize("长期", "never"))
	confirmChange(p)
	p.WaitForText("h1", f.localize("5 份已确认签发", "5 of 7"))
	p.WaitFor("!" + warnsBeforeLeaving)
	f.waitForRemoteResult(verdict.Valid, "e.pdf")
	f.assertExpiry("e.pdf", neverExpires)
	f.assertExpiry("c.pdf", "2024-06-30")
}

func (f *folderTest) dropAgainAndExport() {
	f.chooseFiles(f.page, smallFolder...)
	confirmChange(f.page)
	waitForRow(f.page, "a.pdf", f.localize("无变化", "nothing changed"))
	f.assertBatchCount(2)

	ledger := f.exportLedger()
	for name, want := range map[string][]string{
		"a.pdf":           {f.localize("有效", "Valid"), "2098-06-30"},
		"c.pdf":           {f.localize("已过期", "Expired"), "2024-06-30"},
		"e.pdf":           {f.localize("有效", "Valid"), f.localize("长期", "never")},
		"'" + formulaName: {f.localize("尚未确认", "Not affirmed"), ""},
	} {
		if row := ledger[name]; row == nil || !slices.Equal(row[3:5], want) {
			f.Errorf("the ledger's row for %s = %q, want %q", name, row, want)
		}
	}
}

// previewSingleFile audits the preview in a list where the Tab key cannot replace the document.
func (f *folderTest) previewSingleFile() {
	f.chooseFiles(f.page, "f.ofd")
	f.press("修改有效期", "Change the expiry date")
	f.page.Fill(dateField("f.ofd"), "never")
	f.page.SendKeys(kb.F2)
	f.page.WaitFor(`document.querySelector(".preview img")`)
	f.waitForScreen("preview", "以文件载明的期限为准", "the date stated in the file applies")
}

// refuseTables uploads the ledger, an edited ledger, and a table that would lift a status.
func (f *folderTest) refuseTables() {
	_, rows, _ := strings.Cut(string(f.files["ledger.csv"]), "\n")
	f.saveFile("edited.csv", []byte("file,digest,identifier,status,expires,reason\n"+rows))
	f.saveFile("valid.csv", fmt.Appendf(nil, "identifier,handle,status\n%s,,valid\n,%032x,revoked\n", f.identifier, 1))
	for _, table := range []struct{ name, zh, en string }{
		{"ledger", "台账只供查阅", "cannot be uploaded"},
		{"edited", "列名无法识别", "has an unknown name"},
		{"valid", "不能恢复证照", "cannot reinstate licences"},
	} {
		f.chooseFiles(f.page, table.name+".csv")
		f.waitForScreen("upload-"+table.name, table.zh, table.en)
		f.page.WaitFor(`!document.querySelector("button.destructive")`)
	}

	f.assertBatchCount(2)
}

// confirmOutdatedList confirms a list after a colleague has changed three of its four files.
func (f *folderTest) confirmOutdatedList() {
	f.chooseFiles(f.page, formulaName, "a.pdf", "b.pdf", "d.pdf")
	fillEmptyDates(f.page, "2095-01-01")

	colleague := f.signInAt("http://"+f.localNode.APIAddress(), "wang")
	for name, action := range map[string]string{
		"a.pdf": f.localize("修改有效期", "Change the expiry date"),
		"d.pdf": f.localize("确认签发", "Affirm"),
	} {
		f.chooseFiles(colleague, name)
		colleague.Press(action)
		colleague.Fill(dateField(name), "2099-09-09")
		confirmChange(colleague)
		colleague.WaitForText("h1", f.localize("1 份已确认签发", "1 of 1 file affirmed"))
	}

	f.chooseFiles(colleague, "b.pdf")
	colleague.Press(f.localize("暂扣", "Suspend"))
	confirmChange(colleague)
	colleague.WaitForText("h1", f.localize("全国已暂扣", "Suspended nationwide"))

	confirmChange(f.page)
	f.waitForScreen("conflict", "1 份已确认签发", "1 of 4 files affirmed")
	for _, name := range []string{"a.pdf", "b.pdf", "d.pdf"} {
		waitForRow(f.page, name, f.localize("冲突", "Conflict"))
	}

	f.waitForRemoteResult(verdict.Valid, formulaName)
	f.waitForRemoteResult(verdict.Invalid, "b.pdf")
	f.assertExpiry("a.pdf", "2099-09-09")
	f.assertExpiry("d.pdf", "2099-09-09")
}

// revokeLostFile has only the ledger's row of a file that was sealed twice.
func (f *folderTest) revokeLostFile() {
	p := f.page
	f.savePDF("Lost permit", "first.pdf", "lost.pdf")
	f.chooseFiles(p, "first.pdf", "lost.pdf")
	fillEmptyDates(p, "2099-01-01")
	confirmChange(p)
	p.WaitFor(`document.querySelector(".files.whole")`)
	f.waitForRemoteResult(verdict.Valid, "first.pdf", "lost.pdf")
	ledger := f.exportLedger()
	row := ledger["lost.pdf"]
	digests := row[1]

	if err := os.WriteFile(filepath.Join(f.dir, "lost.pdf"), f.files["a.pdf"], 0o600); err != nil {
		f.Fatal(err)
	}

	p.Press("lost.pdf")
	p.WaitForText(".notice", f.localize("列入清单后被改动", "after it was listed"))

	twoCells := digests + "\r\n" + ledger["first.pdf"][1] + "\r\n"
	f.pasteOnHomeScreen(twoCells)
	p.WaitForText(".notice", f.localize("一次只能粘贴", "one row of the ledger at a time"))
	clickOn(p, "#q") // makes the field editable
	p.WaitFor(fmt.Sprintf(`!document.querySelector("#q").dispatchEvent(
		Object.assign(new Event("paste", { cancelable: true }), { clipboardData: { getData: () => %q } })
	)`, twoCells))

	truncated := digests[:len(digests)-16]
	f.pasteOnHomeScreen(truncated)
	f.press("查找", "Find")
	p.WaitForText(".notice", f.localize("完整的摘要", "complete set of digests"))
	f.pasteOnHomeScreen(truncated + strings.Repeat("0", 16))
	f.waitForScreen("unknown-digest", "没有找到这些摘要", "No record matches these digests")

	f.pasteOnHomeScreen(strings.Join(row, "\t"))
	f.waitForScreen("digests", "状态记录：有效", "Recorded status: valid")
	f.press("吊销、注销", "Revoke, cancel")
	p.WaitForText(".says", f.localize("只影响这份文件", "only this file"))
	f.confirmWithoutPromise()
	f.waitForRemoteResult(verdict.Invalid, "first.pdf", "lost.pdf")
}

// confirmWithoutPromise checks that the page names no verdict before a change, and no success after it.
func (f *folderTest) confirmWithoutPromise() {
	f.page.WaitFor(`document.querySelector(".says") && !document.querySelector(".says .shown")`)
	confirmChange(f.page)
	f.page.WaitForText("h1", f.localize("已记录，各省均已收到", "Recorded, and received"))
	f.page.WaitFor(`!document.querySelector(".state .status-icon.ok")`)
}

// promiseOnlyWhatWasChecked makes two revocations that leave the holder's file valid.
func (f *folderTest) promiseOnlyWhatWasChecked() {
	f.pasteOnHomeScreen(f.identifier)
	f.press("查找", "Find")
	f.press("吊销、注销", "Revoke, cancel")
	f.waitForScreen("identifier", "已确认的文件仍然有效", "affirmed files remain valid")
	f.confirmWithoutPromise()
	f.waitForScreen("identifier-revoked", "已确认的文件仍然有效", "affirmed files remain valid")

	f.savePDF("Generated again", "regenerated.pdf")
	f.chooseFiles(f.page, "regenerated.pdf")
	f.press("吊销、注销", "Revoke, cancel")
	f.waitForScreen("regenerated", "从未确认过", "never affirmed")
	confirmChange(f.page)
	f.waitForScreen("regenerated-revoked", "已记录，各省均已收到", "Recorded, and received")
	f.page.WaitFor(`document.querySelector(".state .status-icon.open")`)
	f.waitForRemoteResult(verdict.Invalid, "regenerated.pdf")
}

func (f *folderTest) withdrawOneCopy() {
	f.chooseFiles(f.page, "d.pdf")
	f.press("仅作废这份文件", "Withdraw only this copy")
	confirmChange(f.page)
	f.waitForScreen("withdrawn", "全国已变更", "Superseded nationwide")
	f.waitForRemoteResult(verdict.Invalid, "d.pdf")
}

func (f *folderTest) correctToFinalStatus() {
	f.chooseFiles(f.page, "d.pdf")
	f.press("更正", "Correct")
	clickOn(f.page, "#revoked")
	confirmChange(f.page)
	f.page.WaitForText("h1", f.localize("全国已吊销", "Revoked nationwide"))
}

// connectorEvents returns a change as a connector sends it.
func (f *folderTest) connectorEvents(handle int, status string) api.Events {
	event := api.Event{Handle: fmt.Sprintf("%032x", handle), Status: status, SourceStatusCode: "sync"}
	return api.Events{Authority: f.police.Code, Events: []api.Event{event}}
}

func (f *folderTest) showActivity() {
	trusttest.Must(f.localNode.Client.PushEvents(f.Context(), f.police.Token, f.connectorEvents(1, "cancelled")))
	goHome(f.page)
	waitForRow(f.page, f.localize("注销（证照）", "Cancel (licences)"), f.localize("police（连接器）", "police (connector)"))
	f.page.WaitForText(".activity tr:last-child", f.localize("确认签发（文件）\t4\tli", "Affirm (files)\t4\tli"))
	f.waitForScreen("home", "本机关状态正常", "in good standing")

	clickOn(f.page, ".activity tbody tr:last-child button")
	f.waitForScreen("activity-detail", "确认签发（文件）；记录数：4；经办人：li", "Affirm (files); Records: 4; Made by: li")
}

func (f *folderTest) showHeldChange() {
	summary := api.SourceSummary{Source: "main", Held: 1}
	trusttest.Must(0, f.localNode.Client.PushSummary(f.Context(), f.police.Token, summary))
	goHome(f.page)
	f.page.WaitForText(".todo", f.localize("1 份证照或文件的变更等待确认", "waiting for confirmation: 1"))
}

// assertNoChecksCounted checks that the officer's work is not in the operator's usage figures.
func (f *folderTest) assertNoChecksCounted() {
	metrics := string(trusttest.Must(f.localNode.Client.FetchRaw(f.Context(), "/metrics")))
	if got := regexp.MustCompile(`(?m)^hutong_verdicts_total.* [1-9]\d*$`).FindAllString(metrics, -1); got != nil {
		f.Errorf("counts of checks = %q, want none", got)
	}
}

func (f *folderTest) rejectConnectorProposal() {
	f.publishTrustList(func(l *list.List) { l.ApprovalAbove = 100 })
	trusttest.Must(f.localNode.Client.Propose(f.Context(), f.police.Token, "key", f.connectorEvents(2, "cancelled")))
	goHome(f.page)
	f.press("复核", "Review")
	f.waitForScreen("connector-proposal", "改正相应记录之前", "until its row is corrected")
	f.press("退回", "Reject")
	f.page.WaitForText("h1", f.localize("已退回", "Rejected"))
	f.page.WaitForText(".notice", f.localize("改正相应记录之前", "until its row is corrected"))
}

// pasteCells pastes rows of a spreadsheet as Excel does, together with a picture of them.
func (f *folderTest) pasteCells(rows ...string) {
	f.page.WaitFor(`document.querySelector("td .date")`)
	f.page.Eval(fmt.Sprintf(`{
		const event = new Event("paste", { bubbles: true, cancelable: true });
		event.clipboardData = { getData: () => %q, files: [new File(["picture"], "image.png")] };
		document.activeElement.dispatchEvent(event);
	}`, strings.Join(rows, "\r\n")+"\r\n"), nil)
}

// TestFirstArchive follows the guide for an archive that has revoked permits and a spreadsheet of
// dates. The authority connects its database afterwards.
func TestFirstArchive(t *testing.T) {
	for _, language := range []string{"zh", "en"} {
		t.Run(language, func(t *testing.T) {
			f := newFolderTest(t, language)
			f.page = f.signInAt("http://"+f.localNode.APIAddress(), "li")
			f.revokeBeforeAffirming() // unticking a file records nothing, but it can be revoked unaffirmed
			f.pasteDates()            // dates are matched by file name; unknown and ambiguous names are ignored
			f.cancelLinkedCopy()      // the page warns that this also cancels a renewed copy
			f.affirmBesideConnector() // a file outside the table is affirmed only if it is marked as unlisted
			f.checkPermanentFile()    // verdicts and receipts tell a permanent file from an unknown expiry date
		})
	}
}

func (f *folderTest) revokeBeforeAffirming() {
	f.savePDF("Revoked permit", "revoked.pdf")
	f.savePDF("Permit in force", "affirmed.pdf")
	f.chooseFiles(f.page, "affirmed.pdf", "revoked.pdf")
	fillEmptyDates(f.page, "2099-01-01")
	clickOn(f.page, `[aria-label="revoked.pdf"]`)
	f.waitForScreen("unticked", "取消勾选不会留下记录", "Unticking records nothing")
	confirmChange(f.page)
	f.page.WaitFor(`document.querySelector(".files.whole")`)
	f.waitForScreen("unticked-results", "办理暂扣、吊销或注销", "suspend, revoke or cancel it")

	f.press("继续办理", "Continue with the list")
	clickOn(f.page, "#revoke")
	clickOn(f.page, `[aria-label="revoked.pdf"]`)
	confirmChange(f.page)
	f.waitForScreen("revoked-unaffirmed", "2 份文件，1 份已吊销", "1 of 2 files revoked")
}

func (f *folderTest) pasteDates() {
	names := []string{"dated.pdf", "permanent.pdf", "typed.pdf", "twin.pdf", "twice.pdf", "far.pdf"}
	for _, name := range names {
		f.savePDF("Permit "+name, name)
	}

	f.saveOFD("twin.ofd", ofdtest.Document("备注", "twin"))
	f.chooseFiles(f.page, append(names, "twin.ofd", "affirmed.pdf", "revoked.pdf")...)
	f.page.Fill(dateField("typed.pdf"), "2097-01-01")
	f.pasteCells(
		"文件名\t有效期至",
		"DATED.pdf\t2098/6/30",
		"permanent\t长期",
		"far.pdf\t2231/6/30",
		"typed.pdf\t2096/1/1",
		"affirmed.pdf\t2096/1/1",
		"revoked.pdf\t2096/1/1",
		"twin\t2096/1/1",
		"twice.pdf\t2096/1/1",
		"twice.pdf\t2095/1/1",
		"twin.pdf\t2020/1/1\t2096/1/1",
	)
	waitForRow(f.page, "far.pdf", f.localize("请核对年份", "check the year"))
	f.page.WaitForText("#main", f.localize("（已忽略 1 项）：文件名", "No such file (1 ignored): 文件名"))
	f.page.WaitForText("#main", f.localize("扩展名（已忽略 1 项）：twin", "the extension (1 ignored): twin"))
	f.waitForScreen("pasted", "已填入 3 个日期", "Dates filled in: 3")
	confirmChange(f.page)
	f.page.WaitForText("h1", f.localize("5 份已确认签发", "5 of 9 files affirmed"))
	f.waitForRemoteResult(verdict.Valid, "dated.pdf", "permanent.pdf", "typed.pdf", "far.pdf")
	f.waitForRemoteResult(verdict.Indeterminate, "twin.pdf", "twin.ofd", "twice.pdf")
	f.waitForRemoteResult(verdict.Invalid, "revoked.pdf")
	f.assertExpiry("dated.pdf", "2098-06-30")
	f.assertExpiry("typed.pdf", "2097-01-01")
	f.assertExpiry("affirmed.pdf", "2099-01-01")
}

func (f *folderTest) cancelLinkedCopy() {
	f.savePDF("Linked permit", "linked.pdf")
	affirmation := client.Affirmation{File: string(f.files["linked.pdf"]), Expires: "2099-01-01"}
	draft := trusttest.Must(f.localNode.Client.DraftAffirmation(f.Context(), f.police.Token, affirmation))
	draft.Events[0].Identifier = f.identifier
	request := api.Events{Authority: f.police.Code, Events: draft.Events}
	trusttest.Must(f.localNode.Client.PushEvents(f.Context(), f.police.Token, request))

	f.chooseFiles(f.page, "linked.pdf")
	f.press("吊销、注销", "Revoke, cancel")
	clickOn(f.page, "#cancelled")
	f.waitForScreen("cancel-linked", "包括延续后换发的新证", "including a renewed one")
}

func (f *folderTest) affirmBesideConnector() {
	f.publishTrustList(func(l *list.List) {
		for i := range l.Anchors {
			if l.Anchors[i].Authority == f.police.Code {
				l.Anchors[i].StatusCoverage.Interval = 3600
			}
		}
	})
	f.sendHeartbeatWithAge(0)

	f.chooseFiles(f.page, "twin.pdf", "dated.pdf")
	fillEmptyDates(f.page, "2099-01-01")
	waitForRow(f.page, "twin.pdf", f.localize("请加入数据表", "add it to the table"))
	f.waitForScreen("connector", "1 份文件不予提交", "1 file will not be sent, because your authority has a connector")
	clickOn(f.page, "#unlisted")
	f.waitForScreen("unlisted", "标记为表外文件。", "Marked as unlisted.")
	confirmChange(f.page)
	f.page.WaitForText("h1", f.localize("2 份已确认签发", "2 of 2 files affirmed"))
	for _, name := range []string{"twin.pdf", "dated.pdf"} {
		history := trusttest.Must(f.localNode.Client.FileHistory(f.Context(), f.police.Token, f.files[name]))
		if got := history.Terms.SourceStatusCode; got != statement.UnlistedStatusCode {
			f.Errorf("the source status code of %s = %q, want unlisted", name, got)
		}
	}
}

// checkPermanentFile reads an unknown and a declared expiry date at a counter, and the latter on a receipt.
func (f *folderTest) checkPermanentFile() {
	p := browsertest.Open(f.T, "http://"+f.localNode.APIAddress()+"/console/check.html?lang="+f.language)
	f.saveFile("licence.ofd", f.files["licence.ofd"])
	p.Upload("#files", filepath.Join(f.dir, "licence.ofd"))
	unknown := f.localize("未掌握，请核对证面日期", "Not known; check the date on the document")
	p.WaitForText(".verdict:not(.ok) .facts", unknown)
	p.AssertScreenAccessibleAndErrorFree("check-validity-unknown-" + f.language)

	permanent := f.localize("长期（签发机关声明）", "Permanent (declared by the issuer)")
	p.Upload("#files", filepath.Join(f.dir, "permanent.pdf"))
	p.WaitForText(".verdict.ok .facts", permanent)
	p.WaitFor(`!document.querySelector(".caution")`)
	p.AssertScreenAccessibleAndErrorFree("check-validity-permanent-" + f.language)
	p.SendKeys(kb.F8)
	p.WaitForText(".receipt", permanent)
	p.AssertScreenAccessibleAndErrorFree("receipt-validity-permanent-" + f.language)
	p.SendKeys(kb.Escape)
}

// first.pdf and second.pdf are revisions of one permit. Revoking it by the digests from the exported
// ledger must update both in the open list, and leave the other permit valid.
func TestFolderFollowsChangeByDigest(t *testing.T) {
	f := newFolderTest(t, "en")
	f.page = f.signInAt("http://"+f.localNode.APIAddress(), "li")
	f.savePDF("Revoked permit", "first.pdf", "second.pdf")
	f.savePDF("Other permit", "other.pdf")
	f.chooseFiles(f.page, "first.pdf", "second.pdf", "other.pdf")
	fillEmptyDates(f.page, "2099-01-01")
	confirmChange(f.page)
	f.page.WaitForText("h1", "3 of 3 files affirmed")

	const digestsColumn, statusColumn = 1, 3
	f.pasteOnHomeScreen(f.exportLedger()["second.pdf"][digestsColumn])
	f.page.Press("Revoke, cancel")
	f.confirmWithoutPromise()
	f.page.Press("Back to the list")

	ledger := f.exportLedger()
	for name, want := range map[string]string{"first.pdf": "Revoked", "second.pdf": "Revoked", "other.pdf": "Valid"} {
		if got := ledger[name][statusColumn]; got != want {
			t.Errorf("the ledger's status of %s = %q, want %q", name, got, want)
		}
	}

	waitForRow(f.page, "second.pdf", "Invalid")
}

// saveLargeFolder saves 70 PDFs and then 30 OFD files with an identifier, and returns their total size.
func (f *folderTest) saveLargeFolder() (names []string, size int) {
	var padding strings.Builder
	for padding.Len() < 400<<10 {
		padding.WriteString(rand.Text())
	}

	for i := range 100 {
		name := fmt.Sprintf("%03d.pdf", i)
		if i < 70 {
			f.savePDF(name+padding.String(), name)
		} else {
			name = fmt.Sprintf("%03d.ofd", i)
			licence := trusttest.Must(identifier.NewLicence(f.police.Types[0], f.police.Code, fmt.Sprint(i), 1))
			document := ofdtest.Files(specimen.Document("证照名称", "机动车驾驶证", "证照标识", licence.Text()))
			f.saveOFD(name, document.WithFile("Doc_0/Res/padding.dat", []byte(padding.String())))
		}

		names = append(names, name)
		size += len(f.files[name])
	}

	return names, size
}

func TestLargeFolderIsUploadedOnce(t *testing.T) {
	f := newFolderTest(t, "en")
	names, size := f.saveLargeFolder()
	link := startRelay(t, f.localNode.APIAddress())
	p := f.signInAt("http://"+link.address, "li")
	f.page = p
	assertTrafficAtMost := func(step string, maxShare float64) {
		t.Helper()
		transferred, _ := link.takeCounts()
		if share := float64(transferred) / float64(size); share > maxShare {
			t.Errorf("%s transferred %.2f times the folder's %d bytes, want at most %.2f", step, share, size, maxShare)
		}
	}

	link.takeCounts()
	f.chooseFiles(p, names...)
	p.Fill(dateField("049.pdf"), "2024-06-30")
	p.SendKeys(kb.Enter)
	p.WaitFor(fmt.Sprintf(`document.activeElement.matches(%q)`, dateField("050.pdf")))
	p.WaitFor(`document.querySelector("tbody").rows.length === 50`)
	p.SendKeys("never")
	fillEmptyDates(p, "２０９９、11、22") // as typed with a Chinese input method
	confirmChange(p)
	p.WaitForText("h1", "100 of 100 files affirmed")
	assertTrafficAtMost("affirming", 1.1)
	f.waitForScreen("sampled", "", "a sample of each kind of file was verified")
	waitForRow(p, "049.pdf", "Invalid")
	waitForRow(p, "040.pdf", "Status: Valid; not verified again")
	f.waitForRemoteResult(verdict.Valid, slices.Concat(names[:49], names[50:])...)
	f.waitForRemoteResult(verdict.Invalid, "049.pdf")
	f.assertExpiry("050.pdf", neverExpires)
	f.assertExpiry("051.pdf", "2099-11-22")

	p.Press("Continue with the list")
	clickOn(p, "#cancel")
	for _, name := range names[:25] {
		clickOn(p, fmt.Sprintf(`[aria-label=%q]`, name))
	}

	f.waitForScreen("cancel", "", "Cancel 25 files")
	link.takeCounts()
	confirmChange(p)
	p.WaitForText("h1", "25 of 100 files cancelled")
	assertTrafficAtMost("cancelling", 0.1)
	f.waitForRemoteResult(verdict.Invalid, names[:25]...)

	f.publishTrustList(func(l *list.List) { l.ApprovalAbove = 1000 })
	f.chooseFiles(p, names[50:]...)
	clickOn(p, "#revoke")
	clickOn(p, "#select-all")
	link.takeCounts()
	confirmChange(p)
	p.WaitForText("h1", "0 of 50 files revoked")
	waitForRow(p, "099.ofd", "Awaiting approval")
	assertTrafficAtMost("proposing", 0.1)
	f.waitForRemoteResult(verdict.Valid, names[50:]...)

	colleague := f.signInAt("http://"+f.localNode.APIAddress(), "wang")
	colleague.Press("Review")
	colleague.Fill("#confirm", "50")
	colleague.Press("Approve")
	f.waitForRemoteResult(verdict.Invalid, names[50:]...)
	f.waitForRemoteResult(verdict.Valid, names[25:49]...)
}
