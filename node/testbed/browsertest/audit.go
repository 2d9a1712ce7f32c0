package browsertest

import (
	_ "embed"
	"os"
	"path/filepath"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"
)

//go:embed audit.js
var auditScript string

// A Size is the size of a screen, in CSS pixels.
type Size struct {
	Name          string
	Width, Height int64
}

// The sizes at which each state is audited.
var (
	Desktop = Size{"desktop", 1440, 900}
	Phone   = Size{"phone", 390, 844}
)

// Laptop is the smallest screen that is common at counters.
var Laptop = Size{"laptop", 1366, 768}

// Resize changes the size of the screen.
func (p *Page) Resize(s Size) {
	p.t.Helper()
	p.Run(setViewport(s.Width, s.Height))
}

// AssertScreenAccessibleAndErrorFree reports the Problems of the current screen at both sizes as
// test errors, and leaves the page at desktop size. screenName labels the errors, and the files
// NAME-desktop.png and NAME-phone.png that -pictures saves.
func (p *Page) AssertScreenAccessibleAndErrorFree(screenName string) {
	p.t.Helper()
	p.Eval("audit.saveFocus()", nil)
	for _, size := range []Size{Phone, Desktop} {
		p.Resize(size)
		if *screenshotDir != "" {
			p.Eval("audit.restoreFocus()", nil)
			p.saveScreenshot(screenName+"-"+size.Name+".png", size)
		}

		for _, problem := range p.Problems() {
			p.t.Errorf("%s, %s: %s", screenName, size.Name, problem)
		}
	}

	p.Eval("audit.restoreFocus()", nil)
}

// Problems lists policy violations, uncaught exceptions, text with a contrast below 4.5 (WCAG 2.2,
// 1.4.3), content that is wider than the screen, controls without a label, and controls that the
// Tab key does not reach. It moves the focus.
func (p *Page) Problems() []string {
	p.t.Helper()
	var problems, unreachedControls []string
	p.Eval("audit.inspect()", &problems)
	if IsRunningIn(Firefox) { // there, Tab leaves the page for the browser's own controls and does not come back
		return append(problems, p.takePageErrors()...)
	}

	p.Eval("audit.startTabbing()", &unreachedControls)
	pressTab := Command(input.DispatchKeyEvent, input.DispatchKeyEventParams{
		Type:                  kb.KeyRawDown,
		Key:                   "Tab",
		Code:                  "Tab",
		WindowsVirtualKeyCode: 9,
	})

	// Some controls, such as date fields, have several stops. A page that refreshes itself replaces
	// controls that were reached already, so each round goes once around the page.
	for round, stops := 0, len(unreachedControls); round < 10 && len(unreachedControls) > 0; round++ {
		for range stops {
			p.Run(pressTab)
		}

		p.Eval("audit.unreached()", &unreachedControls)
	}

	return append(append(problems, unreachedControls...), p.takePageErrors()...)
}

func (p *Page) saveScreenshot(name string, size Size) {
	p.t.Helper()
	var png []byte
	p.Run(p.window.screenshot(size, &png))
	if err := os.MkdirAll(*screenshotDir, 0o755); err != nil {
		p.t.Fatal(err)
	}

	if err := os.WriteFile(filepath.Join(*screenshotDir, name), png, 0o644); err != nil {
		p.t.Fatal(err)
	}
}
