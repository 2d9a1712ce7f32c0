//go:build e2e

package console_test

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
)

const (
	resultCovered = `getComputedStyle(document.querySelector(".verdict .face"), "::after").content !== "none"`
	readyToScan   = `document.activeElement === code && !(` + resultCovered + `)`
)

// While the scan field lacks the focus, the next scan would be lost, so the page covers the last result.
// Each case takes the focus away, and the page must end up ready to scan. Its timers stand still, so the
// focus cannot return merely because time passes.
func TestResultIsVisibleOnlyWhileScansArrive(t *testing.T) {
	g := startNodeWithFiles(t)
	runAndAssertReadyToScan := func(name, file string, test func(*testing.T, *browsertest.Page)) {
		t.Run(name, func(t *testing.T) {
			p, _ := g.openThroughRelay(t, browsertest.PreloadScript(fakeTimersScript))
			p.Upload("#files", file)
			p.WaitForText(".verdict", "打印回执")
			test(t, p)
			p.WaitFor(readyToScan)
		})
	}

	runAndAssertReadyToScan("control pressed with the keyboard", g.licence, func(_ *testing.T, p *browsertest.Page) {
		p.WaitFor(`audit.focus("summary", "设置与帮助")`)
		p.WaitFor(resultCovered)
		p.AssertScreenAccessibleAndErrorFree("check-paused")
		p.Press("设置与帮助")
	})

	runAndAssertReadyToScan("selected text", g.licence, func(t *testing.T, p *browsertest.Page) {
		browsertest.SkipUnlessSupported(t, "click with a mouse", browsertest.Chromium)
		p.Eval(`code.blur(); getSelection().selectAllChildren(document.querySelector(".facts")); elapse(3000)`, nil)
		p.WaitFor(resultCovered + ` && String(getSelection())`)
		browsertest.RunChromedp(p, chromedp.Click(chromedp.CSS(".face")))
	})

	runAndAssertReadyToScan("new result", g.licence, func(_ *testing.T, p *browsertest.Page) {
		p.WaitFor(`audit.focus("summary", "设置与帮助")`)
		p.Upload("#files", g.altered)
		p.WaitForText(".verdict.no", "不一致")
	})

	runAndAssertReadyToScan("focused button removed", g.licence, func(_ *testing.T, p *browsertest.Page) {
		p.WaitFor(`audit.focus("button", "打印回执")`)
		p.Eval(`document.activeElement.remove()`, nil)
	})

	runAndAssertReadyToScan("PDF viewer", g.longerPDF, func(t *testing.T, p *browsertest.Page) {
		browsertest.SkipUnlessSupported(t, "show a PDF", browsertest.Chromium)
		p.SendKeys(kb.F2)
		p.WaitFor(`document.querySelector(".viewer iframe")`)
		p.Eval(`document.querySelector(".viewer iframe").focus()`, nil)
	})
}

func TestButtonsDoNotCoverReceipt(t *testing.T) {
	g := startNodeWithFiles(t)
	inBothLanguages(t, func(t *testing.T, language string, setup browsertest.Action) {
		p, _ := g.openThroughRelay(t, setup)
		p.Upload("#files", g.licence)
		p.WaitFor(`document.querySelector(".verdict.ok")`)
		p.SendKeys(kb.F8)
		p.WaitFor(`document.querySelector(".receipt img")?.naturalWidth`)
		p.AssertScreenAccessibleAndErrorFree("receipt-file-" + language)

		for _, size := range []browsertest.Size{browsertest.Laptop, browsertest.Phone} {
			p.Resize(size)
			var buttons, title struct{ Top, Right, Bottom, Left float64 }
			p.Eval(`document.querySelector(".receipt .buttons").getBoundingClientRect().toJSON()`, &buttons)
			p.Eval(`document.querySelector(".receipt h1").getBoundingClientRect().toJSON()`, &title)
			if buttons.Bottom > title.Top && buttons.Left < title.Right {
				t.Errorf("%s: buttons at %+v, want them above or beside the title at %+v", size.Name, buttons, title)
			}

			if buttons.Bottom > float64(size.Height) || buttons.Right > float64(size.Width) {
				t.Errorf("%s: buttons at %+v, want them on the screen", size.Name, buttons)
			}
		}
	})
}
