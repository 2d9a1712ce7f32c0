package browsertest

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A Page is a browser window with its own cookies and storage. Its methods end the test on failure.
type Page struct {
	t      testing.TB
	window window

	mu         sync.Mutex
	pageErrors []string // uncaught exceptions, policy violations and crashes that have not been reported yet
}

// Open opens url in a new window of desktop size, after running the actions in setup. The window
// closes when the test ends. An uncaught exception or a violation of the Content-Security-Policy at
// any time fails the test.
func Open(t testing.TB, url string, setup ...Action) *Page {
	t.Helper()
	RequireBrowser(t)
	p := &Page{t: t}
	t.Cleanup(func() { // runs after the window has closed
		for _, message := range p.takePageErrors() {
			t.Error(message)
		}
	})

	var err error
	if p.window, err = openWindow(t, p.addPageError); err != nil {
		t.Fatalf("opening a browser window: %v", err)
	}

	p.Run(PreloadScript(auditScript))
	p.Resize(Desktop)
	p.Run(setup...)
	p.Navigate(url)
	return p
}

func (p *Page) addPageError(message string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pageErrors = append(p.pageErrors, message)
}

func (p *Page) takePageErrors() (pageErrors []string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	pageErrors = p.pageErrors
	p.pageErrors = nil
	return pageErrors
}

// Run runs actions. Firefox supports only the commands that firefox.go translates.
func (p *Page) Run(actions ...Action) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.window.context(), *waitTimeout)
	defer cancel()

	if err := runActions(ctx, p.window, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// Navigate navigates to url and waits for the load event.
func (p *Page) Navigate(url string) {
	p.t.Helper()
	p.Run(p.window.navigate(url))
}

// Eval evaluates JavaScript, awaits it if it is a promise, and decodes the value into result, which
// may be nil.
func (p *Page) Eval(script string, result any) {
	p.t.Helper()
	p.Run(evaluate(runtime.EvaluateParams{Expression: script}, result))
}

// WaitFor waits until a JavaScript expression is truthy. The expression may use await, and the page
// may navigate meanwhile.
func (p *Page) WaitFor(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.window.context(), *waitTimeout)
	defer cancel()

	script := runtime.EvaluateParams{Expression: "(async () => Boolean(" + expression + "))()"}

	var lastErr error
	err := nodetest.WaitFor(ctx, expression, func() (ok bool, _ error) {
		if pageErrors := p.takePageErrors(); len(pageErrors) > 0 {
			return false, fmt.Errorf("waiting until %s: %q", expression, pageErrors)
		}

		err := runActions(ctx, p.window, evaluate(script, &ok))
		if ctx.Err() == nil {
			lastErr = err
		}

		return err == nil && ok, nil
	})
	if err != nil {
		// Report the error first, because Text ends the test if the page does not respond.
		p.t.Errorf("%v; its last error is %v", err, lastErr)
		p.t.Fatalf("the page shows:\n%s", p.Text("body"))
	}
}

// WaitForText waits until a visible element that matches selector contains text.
func (p *Page) WaitForText(selector, text string) {
	p.t.Helper()
	p.WaitFor(fmt.Sprintf("audit.find(%q, %q)", selector, text))
}

// Text returns the text of the first visible element that matches selector, or "" if there is none.
func (p *Page) Text(selector string) (text string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf(`audit.find(%q, "")?.innerText ?? ""`, selector), &text)
	return text
}

// SendKeys presses keys. Package kb names the special ones.
func (p *Page) SendKeys(keys string) {
	p.t.Helper()
	for _, key := range keys {
		for _, event := range kb.Encode(key) {
			p.Run(Command(input.DispatchKeyEvent, *event))
		}
	}
}

// Press waits for an enabled button, link or summary that contains text, focuses it and presses Enter.
func (p *Page) Press(text string) {
	p.t.Helper()
	p.WaitFor(fmt.Sprintf(`audit.focus("button, a[href], summary", %q)`, text))

	// Keys would send the character as a separate event, which can activate the element that gets
	// the focus next.
	enter := func(kind input.DispatchKeyEventType, text string) Action {
		return Command(input.DispatchKeyEvent, input.DispatchKeyEventParams{
			Type:                  kind,
			Text:                  text,
			Key:                   "Enter",
			Code:                  "Enter",
			WindowsVirtualKeyCode: 13,
		})
	}

	p.Run(enter(kb.KeyDown, kb.Enter), enter(kb.KeyUp, ""))
}

// Fill waits for the field that matches selector, focuses it and replaces its text.
func (p *Page) Fill(selector, text string) {
	p.t.Helper()
	p.WaitFor(fmt.Sprintf(`audit.focus(%q, "")`, selector))
	p.Eval(fmt.Sprintf(`document.activeElement.select(); document.execCommand("insertText", false, %q)`, text), nil)
}

// Select chooses the option with this value in the menu that matches selector.
func (p *Page) Select(selector, value string) {
	p.t.Helper()
	p.WaitFor(fmt.Sprintf("document.querySelector(%q)", selector))
	p.Eval(fmt.Sprintf(`{
		const menu = document.querySelector(%q);
		menu.value = %q;
		["input", "change"].forEach((type) => menu.dispatchEvent(new Event(type, { bubbles: true })));
	}`, selector, value), nil)
}

// Upload chooses files, given by absolute path, in the file input that matches selector.
func (p *Page) Upload(selector string, paths ...string) {
	p.t.Helper()
	p.WaitFor(fmt.Sprintf("document.querySelector(%q)", selector))
	p.Run(p.window.upload(selector, paths))
}

// Intercept responds to the requests whose URL matches pattern (with * as wildcard) with a JSON
// body, until stop is called. It is for states that a real node cannot cheaply be put in. A page
// has one interception at a time.
func (p *Page) Intercept(pattern string, status int, body string) (stop func()) {
	p.t.Helper()
	enable, disable := p.window.intercept(pattern, status, body)
	p.Run(enable)
	return func() { p.Run(disable) }
}
