//go:build e2e

package console_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// TestCheck opens the page as a workstation does: from another machine, without HTTPS.
func TestCheck(t *testing.T) {
	c := startCounter(t)
	url := strings.Replace(browsertest.ConsoleURL(c.node, ""), "127.0.0.1", browsertest.RemoteHost, 1)
	runOnNewPage := func(name string, test func(*testing.T, *browsertest.Page)) {
		t.Run(name, func(t *testing.T) {
			p := browsertest.Open(t, url, browsertest.PreloadScript(fakeTimersScript+noonScript()))
			p.WaitForText(".node", "上海市")
			test(t, p)
		})
	}

	runOnNewPage("size", func(t *testing.T, p *browsertest.Page) {
		if load := loadCheckPage(p, url); load.Transferred < 10_000 || load.Transferred >= 70_000 {
			t.Errorf("the page transfers %.0f bytes, want 10 to 70 KB", load.Transferred)
		}
	})

	runOnNewPage("each kind of verdict is shown with its advice", c.testResults)
	runOnNewPage("typed scans are read despite pauses, Caps Lock and input methods", c.testScanner)
	runOnNewPage("scans inserted as text are read wherever the focus is", c.testInsertedScans)
	runOnNewPage("opening the camera or waking from sleep clears the result", c.testLeftovers)
	runOnNewPage("the name of the holder is shown only on request and for a minute", c.testPrivacy)
	runOnNewPage("a receipt names the workstation and does not count as a check", c.testReceipt)
	runOnNewPage("photos, files and folders get a verdict for each credential", c.testFiles)
	runOnNewPage("genuine, revoked, resaved and extended PDFs are told apart", c.testPDF)
	runOnNewPage("weakly signed and unsigned PDFs are explained and never valid", c.testWeakAndUnsigned)
	runOnNewPage("the page reports an outage of the node and its end", c.testOutage)
}

func (c *counter) testResults(t *testing.T, p *browsertest.Page) {
	p.WaitForText(".log", "设置与帮助")
	p.AssertScreenAccessibleAndErrorFree("check-waiting")
	for _, row := range []struct{ state, code, selector, text string }{
		{"forged", c.forged, ".verdict.no .say", "系统没能确认"},
		{"unread", c.valid[:200], ".verdict.unread", "未识别到证照"},
		{"note", c.warned, ".verdict.ok .why", nameWithMarkup},
		{"indeterminate", c.indeterminate, ".verdict.open .do", "不要当作有效"},
		{"invalid", c.revoked, ".verdict.no .facts", "状态生效时间"},
		{"valid", c.valid, ".verdict.ok .facts", "机动车驾驶证"},
	} {
		pasteText(p, row.code+"\r\n")
		p.WaitForText(row.selector, row.text)
		v := trusttest.Must(c.node.Client.Verify(t.Context(), verdict.Request{Credential: row.code}))
		got := strings.ReplaceAll(p.Text(".do"), "\n", "")
		if len(v.Reasons) > 0 && !strings.Contains(got, v.Reasons[0].Advice.ZH) {
			t.Errorf("%s: the page advises %q, want %q", row.state, got, v.Reasons[0].Advice.ZH)
		}

		if got := p.Text(".ok .caution"); (got != "") != (row.code == c.warned) {
			t.Errorf("%s: the page cautions %q", row.state, got)
		}

		p.AssertScreenAccessibleAndErrorFree("check-" + row.state)
	}

	withHeartbeat := trusttest.Must(c.node.Client.Verify(t.Context(), verdict.Request{Credential: c.valid}))
	withHeartbeat.Evidence.Authority = &verdict.AuthorityData{IntervalSeconds: 3600, AgeSeconds: new(int64(2820))}
	restore := p.Intercept("*/v1/verify*", 200, string(trusttest.Must(json.Marshal(withHeartbeat))))
	pasteText(p, c.warned+"\r\n")
	p.WaitForText(".facts", "47 分钟") // the authority's age, not the head's
	restore()
	withHeartbeat.Result = verdict.Indeterminate
	withHeartbeat.Reasons = []verdict.Reason{verdict.StaleHead.Reason()}
	restore = p.Intercept("*/v1/verify*", 200, string(trusttest.Must(json.Marshal(withHeartbeat))))
	pasteText(p, c.valid+"\r\n")
	p.WaitForText(".verdict.open .why", "上海市的数据")
	restore()
	withHeartbeat.Issuer = nil
	withHeartbeat.Claimed = &verdict.ClaimedIssuer{Name: nameWithMarkup, Signed: true}
	withHeartbeat.Reasons = []verdict.Reason{verdict.IssuerNotEnrolled.Reason()}
	restore = p.Intercept("*/v1/verify*", 200, string(trusttest.Must(json.Marshal(withHeartbeat))))
	pasteText(p, c.valid+"\r\n")
	for _, want := range []string{"“" + nameWithMarkup + "”", "未经证实", "无法追溯到国家根证书"} {
		p.WaitForText(".verdict.open .facts", want)
	}

	restore()
	pasteText(p, c.revoked)
	p.Press("核验过程与依据")
	p.WaitForText("ol.steps", "证照已被吊销")
	p.Press("复制技术信息")
	p.WaitForText("button", "已复制")
	p.Press("设置与帮助")
	p.AssertScreenAccessibleAndErrorFree("check-details")
	p.Press("大字版")
	p.AssertScreenAccessibleAndErrorFree("check-large")
	p.Press("标准版")
	p.Press("English")
	p.WaitForText(".log", "10 today")
	p.WaitForText(".log li", "Shanghai")
	if history := p.Text(".log ol"); strings.Contains(history, "上海") {
		t.Errorf("after the switch to English, the history is %q", history)
	}

	pasteText(p, c.indeterminate)
	p.WaitForText(".word", "Indeterminate")
	p.AssertScreenAccessibleAndErrorFree("check-indeterminate-en")
}

// testLeftovers checks that a result survives neither a camera that returns no photo nor the
// device's sleep.
func (c *counter) testLeftovers(_ *testing.T, p *browsertest.Page) {
	for _, script := range []string{
		`document.querySelector("input[capture]").dispatchEvent(new Event("click"))`,
		`{ const later = Date.now() + 3600_000; Date.now = () => later; document.dispatchEvent(new Event("visibilitychange")); }`,
	} {
		pasteText(p, c.valid)
		p.WaitForText(".verdict.ok", "有效")
		p.Eval(script, nil)
		p.WaitFor(`!document.querySelector(".verdict")`)
	}
}

func (c *counter) testScanner(t *testing.T, p *browsertest.Page) {
	inputMethod := func(string) string { return "Process" }
	p.SendKeys("6901234567892" + kb.Enter)
	p.WaitForText(".verdict.unread", "未识别到证照")
	p.WaitForText(".verdict.unread", "仅凭号码无法核验")
	if !browsertest.IsRunningIn(browsertest.Chromium) { // other browsers cannot imitate an input method
		p.SendKeys(c.valid)
		p.Eval("elapse(20)", nil)
		p.WaitForText(".verdict.ok", "有效")
		return
	}

	// A text without the prefix of a code keeps its case.
	p.Eval(
		`{ const send = fetch; window.sentBodies = []; fetch = (path, init) => (sentBodies.push(init?.body), send(path, init)); }`,
		nil)
	p.SendKeys("aB_-.c" + kb.Enter)
	p.WaitFor(`sentBodies.includes("aB_-.c")`)
	p.WaitForText(".verdict.unread", "未识别到证照")

	p.Press("设置与帮助") // moves the focus away from the field
	scanWithKeyboard(p, c.valid, inputMethod)
	p.Eval("elapse(20)", nil) // a complete code needs neither Enter nor the long pause
	p.WaitForText(".verdict.ok", "有效")
	p.SendKeys(kb.Enter)

	// The first character removes the result. This scanner has Caps Lock on, pauses in the code,
	// and sends no Enter.
	capsLock := func(key string) string { return strings.ToLower(strings.ReplaceAll(key, ":", "：")) }
	scanWithKeyboard(p, c.revoked[:1], capsLock)
	p.WaitFor(`!document.querySelector(".verdict")`)
	scanWithKeyboard(p, c.revoked[1:100], capsLock)
	p.WaitFor(`code.value === "正在读取，已收到 100 个字符"`)
	p.Eval("elapse(20); elapse(100)", nil)
	p.WaitForText(".verdict.unread + .notice", "输入法")
	p.AssertScreenAccessibleAndErrorFree("check-input-method") // its first Tab ends the scan
	scanWithKeyboard(p, c.revoked[:20], capsLock)
	p.Eval("elapse(20); elapse(100)", nil)
	scanWithKeyboard(p, c.revoked[20:], capsLock)
	p.Eval("elapse(20); elapse(100)", nil)
	p.WaitForText(".verdict.no", "吊销")

	// The next code follows at once and must not be joined to the last one.
	p.Eval(`{ const send = fetch; fetch = (path, init) => send(path, (window.lastRequest = init)); hold(); }`, nil)
	p.SendKeys("HT1:AB")
	p.WaitForText(".wait", "正在读取")
	p.AssertScreenAccessibleAndErrorFree("check-reading")
	p.WaitFor(`lastRequest.body === "HT1:AB"`)

	// A late "valid" must not replace the next person's result.
	pasteText(p, c.valid)
	p.Eval("elapse(1000)", nil)
	p.WaitForText(".wait", "排队中，前面还有 1 个")
	p.AssertScreenAccessibleAndErrorFree("check-busy")
	p.Eval("pass()", nil)
	pasteText(p, c.revoked)
	p.WaitForText(".verdict.no", "吊销")
	p.Eval("release()", nil)
	p.WaitFor(`(await import("/console/check/verify.js")).pendingRequests.size === 0`)
	if got := p.Text(".word"); got != "无效" {
		t.Errorf("after a late response the result is %q, want 无效", got)
	}
}

func insertText(text string) browsertest.Action {
	return browsertest.Command(input.InsertText, input.InsertTextParams{Text: text})
}

// composeText makes ASCII text the candidate of an input method, with the caret at its end.
func composeText(text string) browsertest.Action {
	end := int64(len(text))
	return browsertest.Command(input.ImeSetComposition, input.ImeSetCompositionParams{
		Text:           text,
		SelectionStart: end,
		SelectionEnd:   end,
	})
}

// testInsertedScans plays a scanner that delivers its text as an input method does, without keys.
func (c *counter) testInsertedScans(t *testing.T, p *browsertest.Page) {
	browsertest.SkipUnlessSupported(t, "inserting text", browsertest.Chromium)

	// Handheld scanners have the screen of a phone.
	for _, size := range []browsertest.Size{browsertest.Phone, browsertest.Desktop} {
		p.Resize(size)
		p.Run(insertText(c.valid[:50]), insertText(c.valid[50:]))
		p.SendKeys(kb.Enter + kb.Enter) // CR LF
		p.WaitForText(".verdict.ok", "有效")

		browsertest.RunChromedp(p, chromedp.Click(chromedp.CSS(".word"))) // would take the focus from the field
		p.Run(composeText(c.revoked[:9]))
		p.WaitFor(`!document.querySelector(".verdict")`)
		p.Run(insertText(c.revoked))
		p.Eval("elapse(20)", nil)
		p.WaitForText(".verdict.no", "吊销")
		p.SendKeys(kb.Enter)

		// The last person's receipt is still open.
		p.SendKeys(kb.F8)
		p.WaitForText(".receipt", "吊销")
		p.Run(insertText(c.valid))
		p.SendKeys(kb.Enter)
		p.WaitForText(".verdict.ok", "有效")

		// A button has the focus.
		p.WaitFor(`audit.focus("button", "打印回执")`)
		p.Run(insertText(c.revoked))
		p.SendKeys(kb.Enter)
		p.WaitForText(".verdict.no", "吊销")

		// Not every system delivers text to a button, so the focus also returns by itself.
		p.WaitFor(`audit.focus("button", "打印回执")`)
		p.Eval("elapse(3000)", nil)
		p.WaitFor("document.activeElement === code")

		// Without the focus, only the Enter of the next scan arrives.
		p.Eval("elapse(1500); code.blur()", nil)
		p.SendKeys(kb.Enter)
		p.WaitFor(`!document.querySelector(".verdict")`)
		p.SendKeys(kb.Escape)
	}

	// An input method that also inserts the keys of a scan must not double them.
	scanWithKeyboard(p, c.valid[:2], func(string) string { return "Process" })
	p.Run(composeText("HT"), insertText("HT"))
	p.SendKeys(c.valid[2:5])
	p.WaitFor(`code.value === "正在读取，已收到 5 个字符"`)
}

func (c *counter) testPrivacy(t *testing.T, p *browsertest.Page) {
	assertNoPersonalData := func(when string) {
		var all string
		p.Eval(`document.body.outerHTML + code.value + location + JSON.stringify([localStorage, sessionStorage])`, &all)
		if strings.Contains(all, holderName) {
			t.Errorf("%s, the page or its storage has the name", when)
		}

		if strings.Contains(all, "HT1:") {
			t.Errorf("%s, the page or its storage has the code", when)
		}
	}

	p.Eval("tones.click()", nil)
	pasteText(p, c.valid)
	p.WaitForText(".verdict.ok", "有效")
	assertNoPersonalData("before F2")
	p.SendKeys(kb.F2)
	p.WaitForText(".viewer", holderName)
	p.AssertScreenAccessibleAndErrorFree("check-fields")
	p.SendKeys(kb.F2)
	assertNoPersonalData("after a second F2")
	p.Eval("elapse(50_000)", nil)
	p.SendKeys(kb.F2)
	p.WaitForText(".viewer", holderName)
	p.Eval("elapse(50_000)", nil)
	p.WaitForText(".viewer", holderName)
	p.Eval("elapse(10_000)", nil)
	p.WaitForText(".wait", "请扫描")
	assertNoPersonalData("a minute after F2")

	pasteText(p, c.valid)
	p.WaitForText(".verdict.ok", "有效")
	p.Press("设置与帮助")
	p.Fill("#workstation", c.revoked)
	p.WaitForText(".wait", "请扫描")
	assertNoPersonalData("after a scan into the workstation's name")
}

func (c *counter) testReceipt(t *testing.T, p *browsertest.Page) {
	p.Press("设置与帮助")
	p.Fill("#workstation", "政务服务中心 3 号窗口")
	p.SendKeys(kb.Enter)
	for want, code := range map[verdict.Result]string{verdict.Invalid: c.revoked, verdict.NotRead: "6901234567892"} {
		pasteText(p, code)
		p.WaitForText(".verdict", "打印回执")
		var checksBefore, checksAfter []string
		const checkCounters = `fetch("/metrics").then(async (r) => (await r.text()).match(/^hutong_verdicts_total.*/gm))`
		p.Eval(checkCounters, &checksBefore)
		p.SendKeys(kb.F8)
		p.WaitForText(".receipt", "3 号窗口")
		p.Eval(checkCounters, &checksAfter)
		if len(checksBefore) == 0 || !slices.Equal(checksAfter, checksBefore) {
			t.Errorf("printing a receipt changed the counts of checks from %q to %q", checksBefore, checksAfter)
		}

		p.WaitFor(`document.querySelector(".receipt img").naturalWidth`)
		p.AssertScreenAccessibleAndErrorFree("receipt-" + string(want))
		if browsertest.IsRunningIn(browsertest.Chromium) { // the others cannot be made to print
			c.assertPrintedReceipt(t, p, want)
		}

		p.SendKeys(kb.Escape)
		p.WaitForText(".verdict", "打印回执")
	}
}

func (c *counter) assertPrintedReceipt(t *testing.T, p *browsertest.Page, want verdict.Result) {
	picture := browsertest.RunChromedp(p, chromedp.ScreenshotScale(chromedp.CSS(".receipt"), 3))
	pdf := browsertest.RunChromedp(p, chromedp.PrintToPDF(chromedp.PDFPreferCSSPageSize()))

	pages := bytes.Count(pdf, []byte("/MediaBox"))
	a5 := bytes.Count(pdf, []byte("/MediaBox [0 0 420"))
	if pages != 1 || a5 != 1 {
		t.Errorf("the receipt prints on %d pages, %d of them A5, want one A5 page", pages, a5)
	}

	d, err := receipt.Read(picture, nil)
	if err != nil {
		t.Fatalf("reading a picture of the receipt: %v", err)
	}

	if err := d.Verify(&c.National().List); err != nil || d.Result != want {
		t.Errorf("the receipt says %s, Verify() = %v, want %s, nil", d.Result, err, want)
	}
}

// newOversizedPhoto returns a picture of a code that has more pixels than a node accepts.
func newOversizedPhoto(t *testing.T, text string) []byte {
	code := trusttest.Must(png.Decode(bytes.NewReader(trusttest.Must(qrcode.RenderPNG(text)))))
	photo := image.NewGray(image.Rect(0, 0, 4624, 3472))
	copy(photo.Pix, bytes.Repeat([]byte{220}, len(photo.Pix)))
	for y := range 2 * code.Bounds().Dy() {
		for x := range 2 * code.Bounds().Dx() {
			photo.Set(1500+x, 1000+y, code.At(x/2, y/2))
		}
	}

	var b bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&b, photo); err != nil {
		t.Fatal(err)
	}

	return b.Bytes()
}

func (c *counter) testFiles(t *testing.T, p *browsertest.Page) {
	p.Upload("#photo", writeFile(t, t.TempDir(), "photo.png", newOversizedPhoto(t, c.valid)))
	p.WaitForText(".verdict.ok", "有效")

	// A file must not choose a time before its revocation.
	request := fmt.Sprintf(`{"credential":%q,"validAt":"%s"}`, c.revoked, c.Now()-1800)
	dir := t.TempDir()
	asking := writeFile(t, dir, "=request.json", []byte(request))
	picture := writeFile(t, dir, "z/吊销.png", trusttest.Must(qrcode.RenderPNG(c.revoked)))
	p.Upload("#files", asking, picture)
	p.WaitForText("h1", "共 2 份，2 份需要处理")
	p.Press("导出表格")
	p.WaitFor(`(await lastBlob.text()).includes("\"'=request.json\"")`)

	// two requests
	writeFile(t, dir, "codes.txt", []byte(strings.Repeat(c.valid+"\r\n", 200)+"\r\n"+c.indeterminate+"\r\n"+request))
	writeFile(t, dir, "empty.ofd", nil)
	writeFile(t, dir, ".DS_Store", []byte("ignored"))
	if browsertest.IsRunningIn(browsertest.Chromium87) {
		p.Upload("#folder", dir)
		p.WaitForText("h1", "共 205 份，5 份需要处理")
		p.AssertScreenAccessibleAndErrorFree("check-batch")
	}

	browsertest.SkipUnlessSupported(t, "drag a folder", browsertest.Chromium)
	folder := &input.DragData{Items: []*input.DragDataItem{}, Files: []string{dir}, DragOperationsMask: 1}
	drag := func(kind input.DispatchDragEventType) browsertest.Action {
		event := input.DispatchDragEventParams{Type: kind, X: 300, Y: 300, Data: folder}
		return browsertest.Command(input.DispatchDragEvent, event)
	}

	p.Run(drag(input.DispatchDragEventTypeDragEnter), drag(input.DispatchDragEventTypeDragOver))
	p.WaitForText(".drop", "松开即核验")
	p.AssertScreenAccessibleAndErrorFree("check-drop")
	p.Eval("hold()", nil)
	p.Run(drag(input.DispatchDragEventTypeDrop))
	p.WaitForText("h1", "正在核验 205 份")
	p.AssertScreenAccessibleAndErrorFree("check-batch-running")
	p.Eval("release()", nil)
	p.WaitForText("h1", "共 205 份，5 份需要处理")
	p.WaitForText("tr.no:nth-child(2)", "z/吊销.png")
	p.WaitForText("tr.open", "codes.txt:202")
	p.WaitForText("tr.unread", "codes.txt:203")
	p.AssertScreenAccessibleAndErrorFree("check-batch")

	p.SendKeys("x" + kb.Escape) // a stray key does not discard the results
	p.Press("返回文件清单")
	p.Press("全部显示")
	p.WaitFor(`document.querySelectorAll("tbody tr").length === 205`)
	p.SendKeys(kb.Escape)
	p.WaitForText(".wait", "请扫描")
	p.Upload("#folder", dir)
	p.WaitForText("h1", "共 205 份，5 份需要处理")
}

func (c *counter) testPDF(t *testing.T, p *browsertest.Page) {
	police := c.Provinces["310000"].Authorities[0]
	dir := t.TempDir()
	by := ofdtest.Value{Signer: ofdtest.Identity{Certificate: police.Certificate, Key: police.Key}, Time: c.Now()}
	file := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: by}).Data
	p.Upload("#files", writeFile(t, dir, "issued.pdf", file))
	p.WaitForText(".verdict.open", "文件真实，由上海市公安局签章，未被改动；状态不明")
	p.WaitFor(
		`!/目前有效|证照|长期/.test([...document.querySelectorAll(".verdict .face, .verdict .now, .verdict .facts")].map((e) => e.textContent).join())`)
	p.AssertScreenAccessibleAndErrorFree("check-pdf")
	p.Press("打印回执")
	p.WaitForText(".receipt", "签章文件核验回执")

	v := trusttest.Must(c.node.Client.Verify(t.Context(), verdict.Request{
		Credential: base64.StdEncoding.EncodeToString(file),
	}))
	v.Result = verdict.Invalid
	v.Reasons = []verdict.Reason{verdict.CredentialRevoked.Reason()}
	restore := p.Intercept("*/v1/verify*", 200, string(trusttest.Must(json.Marshal(map[string]any{"verdict": v}))))
	p.Upload("#files", writeFile(t, dir, "revoked.pdf", file))
	p.WaitForText(".verdict.no", "系统显示文件已被吊销")
	p.WaitFor(`!document.querySelector(".verdict .face").textContent.includes("证照")`)
	restore()

	p.Upload("#files", writeFile(t, dir, "rewritten.pdf", pdftest.SimulateResave(file)))
	p.WaitForText(".verdict.open", "请您重新下载")
	p.Upload("#files", writeFile(t, dir, "changed.pdf", append(file, '\n')))
	p.WaitForText(".verdict.open", "签章之后有改动")
	p.Press("保存签章时的版本")
	p.WaitFor(fmt.Sprintf("lastBlob.size === %d", len(file)))
}

func (c *counter) testWeakAndUnsigned(t *testing.T, p *browsertest.Page) {
	dir := t.TempDir()
	value := ofdtest.Value{Form: ofdtest.FormBareRSA, Signer: ofdtest.NewRSAIdentity(t, "示例税务局", 1024), Time: c.Now()}
	weak := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{Value: value}).Data
	for _, language := range []string{"zh", "en"} {
		for _, row := range []struct {
			name             string
			file             []byte
			selector, zh, en string
		}{
			{"weak", weak, ".verdict.open .facts", "相符，但强度不足", "Matches, but is too weak"},
			{"weak-altered", pdftest.AlterPageText(weak), ".verdict.no", "签名验证失败", "The signature is invalid"},
			{
				"unsigned", pdftest.Document().Data, ".verdict.unread .do",
				"inv-veri.chinatax.gov.cn", "inv-veri.chinatax.gov.cn for invoices",
			},
		} {
			p.Upload("#files", writeFile(t, dir, row.name+"-"+language+".pdf", row.file))
			p.WaitForText(row.selector, map[string]string{"zh": row.zh, "en": row.en}[language])
			p.AssertScreenAccessibleAndErrorFree("check-" + row.name + "-" + language)
		}

		if language == "zh" {
			p.Press("设置与帮助")
			p.Press("English")
			p.WaitForText(".log", "today")
		}
	}
}

func (c *counter) testOutage(t *testing.T, p *browsertest.Page) {
	if err := c.node.Stop(); err != nil {
		t.Fatal(err)
	}

	pasteText(p, c.valid)
	p.WaitForText(".verdict.open", "没有送到")
	p.WaitForText(".notice.no", "连不上核验服务")
	p.AssertScreenAccessibleAndErrorFree("check-disconnected")
	if err := c.node.Start(); err != nil {
		t.Fatal(err)
	}

	p.Eval("elapse(5000)", nil)
	p.WaitForText(".notice.ok", "已恢复")
}
