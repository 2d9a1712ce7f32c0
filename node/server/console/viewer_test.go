//go:build e2e

package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild/specimen"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A nodeWithFiles is a real node, and the paths of files that its province has sealed. A counter sees
// their class of vehicle at once.
type nodeWithFiles struct {
	federation       *nodetest.Federation
	node             *nodetest.Node
	police           *trusttest.Authority
	licence, altered string
	pdf              []byte
	longerPDF        string // pdf with later bytes

	unsealed ofdtest.Files // the content of licence
	sealOFD  func(ofdtest.Files) ofdtest.Files
	sealPDF  func(pdfbuild.File) []byte
}

func startNodeWithFiles(t testing.TB) *nodeWithFiles {
	const driving = "11100000000013338W011"
	grants := []trusttest.AuthorityConfig{{ID: "police", Types: []string{driving}}, {ID: "seals", Types: []string{}}}
	f := browsertest.StartFederation(t, nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{{Province: "310000", Authorities: grants}},
	})
	province := f.Provinces["310000"]
	police := province.Authorities[0]
	maker := province.Authorities[1]
	draft := province.DraftList()
	draft.Counter = []list.CounterFields{{Type: driving, Fields: []string{"准驾车型"}}}
	for i := range draft.Anchors {
		switch a := &draft.Anchors[i]; a.ID {
		case police.ID: // without a log, a file needs no status to be valid
			a.Name = "上海市公安局"
			a.Formats = []string{"HT1", "OFD", "PDF"}
			a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		case maker.ID:
			a.Roles = []list.Role{list.RoleSealMaker}
		}
	}

	if err := f.Publish(t.Context(), draft); err != nil {
		t.Fatal(err)
	}

	now := f.Now()
	signer := ofdtest.Identity{Certificate: police.Certificate, Key: police.Key}
	seal := ofdtest.Seal{
		Version:   4,
		Maker:     ofdtest.Identity{Certificate: maker.Certificate, Key: maker.Key},
		Signers:   [][]byte{signer.Certificate.Raw},
		CreatedAt: now,
		NotBefore: now,
		NotAfter:  now + 86400,
		Picture:   trusttest.Must(specimen.Seal("上海市公安局")),
	}
	g := &nodeWithFiles{federation: f, node: f.Nodes()[0], police: police}
	dir := t.TempDir()
	g.sealOFD = func(files ofdtest.Files) ofdtest.Files {
		return files.Sign(t, ofdtest.SignOptions{
			Stamps: []string{specimen.StampAnnot},
			Value:  ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(t), Time: now},
		})
	}

	g.sealPDF = func(file pdfbuild.File) []byte {
		return pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer, Time: now}}).Data
	}

	g.unsealed = ofdtest.Files(specimen.Document(
		"证照名称",
		"机动车驾驶证",
		"证照标识",
		trusttest.Must(identifier.NewLicence(driving, police.Code, "1", 1)).Text(),
		"持证主体",
		holderName,
		"初次领证日期",
		"20150618",
		"档案编号",
		"20160719",
		"审验日期",
		"20150231",
		"准驾车型",
		"C1E",
		"备注",
		nameWithMarkup,
		"证照有效期截止日期",
		"长期",
		"证照颁发机构",
		"上海市公安局",
	)).WithSecondPage()
	files := g.sealOFD(g.unsealed)
	g.licence = writeFile(t, dir, "licence.ofd", files.Zip(t))
	g.altered = writeFile(t, dir, "altered.ofd",
		files.WithFile(ofdbuild.PageFile, slices.Concat(files.Data(ofdbuild.PageFile), []byte(" "))).Zip(t))
	g.pdf = g.sealPDF(pdftest.Document())
	g.longerPDF = writeFile(t, dir, "longer.pdf", slices.Concat(g.pdf, []byte("% later\n")))
	if err := f.WaitForLists(t.Context(), g.node); err != nil {
		t.Fatal(err)
	}

	return g
}

const pageDrawn = `document.querySelector(".viewer img")?.naturalWidth`

// On the check page, F2 opens a viewer with the content of the credential that was just verified.
func TestViewer(t *testing.T) {
	g := startNodeWithFiles(t)
	openCheckPage := func(t *testing.T) *browsertest.Page {
		p := browsertest.Open(t, browsertest.ConsoleURL(g.node, ""), browsertest.PreloadScript(fakeTimersScript))
		p.WaitForText(".wait", "请扫描")
		return p
	}

	t.Run("an OFD file shows its fields and pages unless it was altered", func(t *testing.T) {
		g.testPages(t, openCheckPage(t))
	})
	t.Run("only the signed revision of a PDF is shown or saved", func(t *testing.T) {
		g.testPDF(t, openCheckPage(t))
	})
	t.Run("tagged fields stay hidden until the viewer opens", func(t *testing.T) {
		g.testTags(t, openCheckPage(t))
	})
	t.Run("opening the viewer reveals a revocation since the verdict", func(t *testing.T) {
		g.testJudgedAgain(t, openCheckPage(t))
	})
}

// testPages discloses two pages.
func (g *nodeWithFiles) testPages(t *testing.T, p *browsertest.Page) {
	p.Upload("#files", g.licence)
	p.WaitForText(".verdict.ok .at-once", "C1E")
	p.WaitForText(".do", "按“查看证照”")
	if strings.Contains(p.Text("body"), holderName) {
		t.Error("the name is shown before F2")
	}

	p.AssertScreenAccessibleAndErrorFree("check-at-once")
	p.SendKeys(kb.F2)
	p.WaitFor(pageDrawn)
	p.WaitForText(".viewer .signed", holderName)
	p.WaitForText(".viewer .signed", nameWithMarkup)

	// a date, a number, and a day that does not exist
	for _, want := range []string{"2015年6月18日", "20160719", "20150231"} {
		p.WaitForText(".viewer .signed", want)
	}

	if advice := p.Text(".do"); strings.Contains(advice, "查看证照") || !strings.Contains(advice, "核对") {
		t.Errorf("with the licence shown, the page advises %q", advice)
	}

	p.WaitFor(`!document.querySelector(".viewer .notice")`)
	p.AssertScreenAccessibleAndErrorFree("check-page")
	p.Press("放大")
	p.WaitFor(`document.querySelector("hutong-sheet").scrollLeft > 0`)
	p.AssertScreenAccessibleAndErrorFree("check-page-zoomed")
	p.SendKeys(kb.PageDown)
	p.WaitForText(".viewer .notice", "未知类型的对象")
	p.WaitFor(pageDrawn)
	p.AssertScreenAccessibleAndErrorFree("check-page-omitted")
	p.Press("上一页")
	p.WaitForText(".viewer", "1 / 2")

	p.Eval(
		`window.shown = document.querySelector(".viewer img").src; window.freed = [];
		{ const real = URL.revokeObjectURL; URL.revokeObjectURL = (address) => real(address, freed.push(address)); }`,
		nil,
	)
	p.Upload("#files", g.altered)
	p.WaitForText(".verdict.no", "不一致")
	p.SendKeys(kb.F2)
	p.WaitFor(`freed.includes(shown) && !document.querySelector(".viewer, .at-once") && !audit.find("button", "查看证照")`)
}

func (g *nodeWithFiles) testTags(t *testing.T, p *browsertest.Page) {
	files := g.sealOFD(ofdtest.Document().WithTags("经营者", holderName, "有效期限", "伍年"))
	p.Upload("#files", writeFile(t, t.TempDir(), "tagged.ofd", files.Zip(t)))
	p.WaitForText(".expiry-note", "请核对文件上写明的日期")
	p.WaitFor(`!document.querySelector(".caution")`)
	if strings.Contains(p.Text("body"), holderName) {
		t.Error("a tagged field is shown before F2")
	}

	p.SendKeys(kb.F2)
	p.WaitForText(".viewer .signed", holderName)
	p.WaitForText(".viewer .signed", "伍年")
	p.AssertScreenAccessibleAndErrorFree("check-tags")
}

func (g *nodeWithFiles) testPDF(t *testing.T, p *browsertest.Page) {
	showWithMIMETypes := func(types string) {
		p.Eval(
			fmt.Sprintf(`void Object.defineProperty(navigator, "mimeTypes", { value: %s, configurable: true })`, types),
			nil,
		)
		p.SendKeys(kb.Escape)
		p.Upload("#files", g.longerPDF)
		p.WaitForText(".verdict.open", "查看文件")
		p.SendKeys(kb.F2)
		p.WaitForText(".viewer .notice", "签章之后的改动未予显示")
	}

	var hasViewer bool
	p.Eval(`Boolean(navigator.mimeTypes["application/pdf"])`, &hasViewer)
	if hasViewer {
		showWithMIMETypes("navigator.mimeTypes")
		p.WaitFor(fmt.Sprintf(`document.querySelector(".viewer iframe").src.startsWith("blob:") && lastBlob.size === %d`,
			len(g.pdf)))
		if !browsertest.IsRunningIn(browsertest.Firefox) { // its driver has no mouse
			browsertest.RunChromedp(p, chromedp.Click(chromedp.CSS(".viewer iframe")))
		}

		p.Eval(`document.querySelector(".viewer iframe").focus()`, nil)
		p.WaitFor(`document.activeElement.tagName !== "IFRAME"`) // or the next scan would be lost
		p.AssertScreenAccessibleAndErrorFree("check-pdf-shown")
		p.SendKeys("6901234567892" + kb.Enter)
		p.WaitForText(".verdict.unread", "未识别到")
	} else {
		t.Log("this browser has no PDF viewer")
	}

	showWithMIMETypes("{}")
	p.WaitForText(".viewer", "不能显示 PDF")
	p.AssertScreenAccessibleAndErrorFree("check-pdf-no-viewer")
	p.Eval("window.lastBlob = null", nil)
	p.Press("保存已签章的内容")
	p.WaitFor(fmt.Sprintf("lastBlob.size === %d", len(g.pdf)))
}

func (g *nodeWithFiles) testJudgedAgain(t *testing.T, p *browsertest.Page) {
	claims := g.police.Claims()
	claims.Fields = []credential.Claim{{Name: "持证主体", Value: holderName}}
	code := g.police.Encode(claims)
	pasteText(p, code)
	p.WaitForText(".verdict.ok", "查看证照")
	restore := p.Intercept("*/v1/verify/pages/*", 500, "{}")
	p.SendKeys(kb.F2)
	p.WaitForText(".viewer .notice", "现在不能显示")
	p.AssertScreenAccessibleAndErrorFree("check-page-failed")
	restore()
	p.SendKeys(kb.F2)

	// A late response must not reach the next result.
	p.Eval("hold()", nil)
	p.SendKeys(kb.F2)
	p.WaitForText(".viewer", "正在打开")
	p.Eval("pass()", nil)
	pasteText(p, code)
	p.WaitFor(`document.querySelector(".verdict.ok:not(.viewing)")`)
	p.Eval("release()", nil)

	trusttest.Must(g.node.Client.PushBatch(
		t.Context(),
		g.police.Token,
		g.police.NextBatch(trusttest.Event(claims.Handle, statuslog.StatusRevoked)),
	))
	v := trusttest.Must(g.node.Client.Verify(t.Context(), verdict.Request{
		Credential:  code,
		Consistency: "linearizable",
	}))
	if v.Result != verdict.Invalid {
		t.Fatalf("after its revocation the code is %s", v.Result)
	}

	p.WaitFor(`!document.querySelector(".viewer")`)
	p.SendKeys(kb.F2)
	p.WaitForText(".verdict.no:not(.viewing)", "吊销")
	p.SendKeys(kb.F2)
	p.WaitForText(".verdict.no .viewer", holderName)
}

// pageTimer sets window.latency to the milliseconds from F2 until the frame with the page has been
// drawn.
const pageTimer = `{
	let pressed;
	addEventListener("keydown", (event) => { pressed = event.timeStamp; window.latency = 0; }, true);
	document.addEventListener("load", () =>
		requestAnimationFrame(() => setTimeout(() => (window.latency = performance.now() - pressed))), true);
}`

// BenchmarkPage measures the time from the key to a licence's page. The goal is 300 ms.
func BenchmarkPage(b *testing.B) {
	g := startNodeWithFiles(b)
	p := browsertest.Open(b, browsertest.ConsoleURL(g.node, ""))
	p.Eval(pageTimer, nil)
	var times []float64
	for b.Loop() {
		p.SendKeys(kb.Escape)
		p.Upload("#files", g.licence)
		p.WaitForText(".verdict.ok", "查看证照")
		p.SendKeys(kb.F2)
		p.WaitFor("latency")
		var ms float64
		p.Eval("latency", &ms)
		times = append(times, ms)
	}

	reportTimes(b, times)
}
