//go:build e2e

package console_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// verdictBytes is enough for a verdict and its receipt, even in whole TLS records.
const verdictBytes = 64 << 10

// largePageFile returns the path of a valid licence whose first page does not compress below 360 KB.
func (g *nodeWithFiles) largePageFile(t *testing.T) string {
	portrait := image.NewGray(image.Rect(0, 0, 600, 600))
	portrait.Pix = apitest.IncompressibleBytes(len(portrait.Pix))
	var encoded bytes.Buffer
	if err := png.Encode(&encoded, portrait); err != nil {
		t.Fatal(err)
	}

	files := g.sealOFD(g.unsealed.WithFile("Doc_0/Res/Portrait.jpg", encoded.Bytes()))
	return writeFile(t, t.TempDir(), "large.ofd", files.Zip(t))
}

// uploadWithStalledPages waits for the verdict on a file while the link holds back its pages.
func uploadWithStalledPages(p *browsertest.Page, link *relay, path string) {
	link.allowDownload(verdictBytes)
	p.Upload("#files", path)
	p.WaitFor(`document.querySelector(".verdict.ok")`)
}

// inBothLanguages runs test once for each language, with an action that selects the language.
func inBothLanguages(t *testing.T, test func(t *testing.T, language string, setup browsertest.Action)) {
	for _, language := range []string{"zh", "en"} {
		t.Run(language, func(t *testing.T) {
			// Firefox also runs the script in documents without an origin, which have no storage.
			script := fmt.Sprintf(`if (window.origin !== "null") localStorage.setItem("language", %q);`, language)
			test(t, language, browsertest.PreloadScript(script))
		})
	}
}

// The response stalls after the verdict. The viewer (F2) waits and the receipt (F8) already works. When
// the download resumes, the page is drawn from that same compressed response.
func TestVerdictArrivesBeforePages(t *testing.T) {
	g := startNodeWithFiles(t)
	file := g.largePageFile(t)
	const withReceipt, withoutReceipt = true, false
	assertVerdictFirst := func(t *testing.T, scheme, address string, hasReceipt bool) {
		link := startRelay(t, address)
		p := browsertest.Open(t, scheme+"://"+link.address+"/console/")
		p.WaitForText(".wait", "请扫描")
		uploadWithStalledPages(p, link, file)
		p.SendKeys(kb.F2)
		p.WaitForText(".viewer", "正在打开")
		if hasReceipt {
			p.SendKeys(kb.F8)
			p.WaitFor(`document.querySelector(".receipt img")?.naturalWidth`)
			p.SendKeys(kb.Escape + kb.F2)
			p.WaitForText(".viewer", "正在打开")
		}

		link.allowDownload(unlimited)
		p.WaitFor(pageDrawn)
		p.WaitFor(`(window.uploads = performance.getEntriesByType("resource").filter((r) => /v1.verify/.test(r.name)))[0]`)
		var sizes []struct{ Encoded, Decoded int }
		p.Eval(`uploads.map((r) => ({ Encoded: r.encodedBodySize, Decoded: r.decodedBodySize }))`, &sizes)
		if len(sizes) != 1 || sizes[0].Encoded > sizes[0].Decoded*8/10 {
			t.Errorf("response sizes = %+v, want one response, compressed by at least a fifth", sizes)
		}
	}

	t.Run("node", func(t *testing.T) { assertVerdictFirst(t, "http", g.node.APIAddress(), withReceipt) })
	t.Run("nginx", func(t *testing.T) {
		port := trusttest.Must(freeports.Allocate(1))[0]
		site := servers.NginxSite{
			ConfigFile: "../../../deploy/nginx/hutong.conf",
			Nodes:      []string{g.node.APIAddress()},
			Port:       port,
		}
		servers.StartForTest(t, site.Start)
		assertVerdictFirst(t, "https", fmt.Sprint("127.0.0.1:", port), withReceipt)
	})

	t.Run("mirror", func(t *testing.T) {
		mirror := trusttest.Must(g.federation.StartMirror("mirror", nil, g.node.URL()))
		defer mirror.Stop()

		if err := g.federation.WaitForLists(t.Context(), mirror); err != nil {
			t.Fatal(err)
		}

		if err := nodetest.WaitForReady(t.Context(), mirror); err != nil {
			t.Fatal(err)
		}

		assertVerdictFirst(t, "http", mirror.APIAddress(), withoutReceipt)
	})
}

// If the connection drops between the verdict and the document's pages, the verdict stays with a notice.
// Opening the viewer (F2) or pressing its button loads the pages again.
func TestConnectionDropsAfterVerdict(t *testing.T) {
	g := startNodeWithFiles(t)
	file := g.largePageFile(t)
	inBothLanguages(t, func(t *testing.T, language string, setup browsertest.Action) {
		message := map[string]string{"zh": "没有加载", "en": "The document did not load"}[language]
		p, link := g.openThroughRelay(t, setup)
		uploadWithStalledPages(p, link, file)
		link.dropDownloads()
		p.WaitForText(".verdict.ok .load-failure", message)
		p.AssertScreenAccessibleAndErrorFree("check-dropped-" + language)
		p.SendKeys(kb.F2)
		p.WaitFor(pageDrawn + ` && !document.querySelector(".load-failure .notice")`)

		// This time, the clerk is already waiting for the page.
		p.SendKeys(kb.Escape)
		uploadWithStalledPages(p, link, file)
		p.SendKeys(kb.F2)
		link.dropDownloads()
		p.WaitForText(".verdict.ok .viewer", message)
		p.AssertScreenAccessibleAndErrorFree("check-dropped-viewing-" + language)
		p.Eval(`document.querySelector(".viewer button").click()`, nil)
		p.WaitFor(pageDrawn)
	})
}

func TestLatePagesDoNotReachNextVerdict(t *testing.T) {
	g := startNodeWithFiles(t)
	p, link := g.openThroughRelay(t, browsertest.PreloadScript(`{
		const send = XMLHttpRequest.prototype.send;
		XMLHttpRequest.prototype.send = function (body) {
			this.addEventListener("abort", () => (window.wasAborted = true));
			send.call(this, body);
		};
	}`))
	uploadWithStalledPages(p, link, g.largePageFile(t))
	p.SendKeys(kb.F2)
	p.WaitForText(".viewer", "正在打开")

	p.Upload("#files", g.altered)
	p.WaitForText(".verdict.no", "不一致")
	link.allowDownload(unlimited)
	p.WaitFor(`window.wasAborted && !document.querySelector(".viewer, .load-failure .notice")`)
}

// The page clears a result after an idle minute. Scrolling in the viewer (F2) starts that minute again.
func TestReadingKeepsDocumentOpen(t *testing.T) {
	g := startNodeWithFiles(t)
	assertScrollingKeepsOpen := func(t *testing.T, file string, scroll func(*browsertest.Page)) {
		p, _ := g.openThroughRelay(t, browsertest.PreloadScript(fakeTimersScript))
		p.Upload("#files", file)
		p.WaitForText(".verdict", "查看")
		p.SendKeys(kb.F2)
		p.WaitFor(`document.querySelector(".viewer .paper")`)
		p.Eval(`addEventListener("viewed", () => (window.wasViewed = true)); elapse(50_000)`, nil)
		scroll(p)
		p.WaitFor("window.wasViewed")
		p.Eval("elapse(50_000)", nil)
		p.WaitFor(`document.querySelector(".viewer .paper")`)
		p.WaitFor(`(elapse(60_000), !document.querySelector(".verdict"))`)
	}

	t.Run("OFD", func(t *testing.T) {
		assertScrollingKeepsOpen(t, g.licence, func(p *browsertest.Page) {
			p.WaitFor(pageDrawn)
			p.Press("放大") // scrolls to the middle of the page
		})
	})

	t.Run("PDF", func(t *testing.T) {
		browsertest.SkipUnlessSupported(t, "turn a mouse wheel", browsertest.Chromium)
		assertScrollingKeepsOpen(t, g.longerPDF, func(p *browsertest.Page) {
			var corner struct{ X, Y float64 }
			p.Eval(`document.querySelector(".viewer .paper").getBoundingClientRect().toJSON()`, &corner)
			p.Eval(`new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))`, nil)
			p.Run(browsertest.Command(input.DispatchMouseEvent, input.DispatchMouseEventParams{
				Type:   "mouseWheel",
				X:      corner.X + 100,
				Y:      corner.Y + 100,
				DeltaX: 1, // the browser requires both, and a zero would be omitted
				DeltaY: 50,
			}))
		})
	})
}

func TestFolderRowsOpen(t *testing.T) {
	g := startNodeWithFiles(t)
	inBothLanguages(t, func(t *testing.T, language string, setup browsertest.Action) {
		p, _ := g.openThroughRelay(t, setup)
		p.Upload("#files", g.licence, g.altered, g.longerPDF)
		p.WaitForText("tr.ok", "上海市公安局")
		p.AssertScreenAccessibleAndErrorFree("check-folder-" + language)

		p.Press("licence.ofd")
		p.WaitForText(".opened-row", "licence.ofd")
		p.SendKeys(kb.F2)
		p.WaitFor(pageDrawn)
		p.AssertScreenAccessibleAndErrorFree("check-folder-row-" + language)
		p.SendKeys(kb.Escape)
		p.WaitFor(`document.querySelectorAll("tbody tr").length === 3 && document.activeElement.closest("tr.ok")`)

		p.Press("altered.ofd")
		p.WaitFor(`document.querySelector(".verdict.no")`)
	})
}

// A store may seal a file years after the licence was issued.
func TestSealingDateIsNotAnIssueDate(t *testing.T) {
	g := startNodeWithFiles(t)
	p := browsertest.Open(t, "http://"+g.node.APIAddress()+"/console/")
	p.Upload("#files", g.largePageFile(t))
	p.WaitForText(".verdict .facts", "日签章")
}
