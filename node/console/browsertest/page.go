package browsertest

import (
	"context"
	"encoding/base64"
	"fmt"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/localnet/nodetest"
)

// A Page is a browser window with its own cookies and storage. Its methods end the test on failure.
type Page struct {
	t   testing.TB
	ctx context.Context

	mu     sync.Mutex
	faults []string // uncaught exceptions and policy violations that have not been reported yet
}

// Open opens url in a new window of desktop size, after running the actions in before. The window closes when the test ends.
// An uncaught exception or a violation of the Content-Security-Policy at any time fails the test.
func Open(t testing.TB, url string, before ...chromedp.Action) *Page {
	t.Helper()
	Require(t)
	ctx, closeWindow, err := newWindow()
	if err != nil {
		t.Fatalf("opening a browser window: %v", err)
	}
	p := &Page{t: t, ctx: ctx}
	t.Cleanup(func() {
		closeWindow()
		for _, fault := range p.takeFaults() {
			t.Error(fault)
		}
	})
	chromedp.ListenTarget(ctx, p.record)
	p.Run(runtime.AddBinding("reportViolation"), Script(auditScript), emulation.SetFocusEmulationEnabled(true))
	p.Resize(Desktop)
	p.Run(before...)
	p.Go(url)
	return p
}

// newWindow does not use chromedp.WithNewBrowserContext, which asks for a tab where Chromium needs a window.
func newWindow() (ctx context.Context, closeWindow func(), err error) {
	root, err := browser()
	if err != nil {
		return nil, nil, err
	}
	process := cdp.WithExecutor(root, chromedp.FromContext(root).Browser)
	profile, err := target.CreateBrowserContext().Do(process)
	if err != nil {
		return nil, nil, err
	}
	id, err := target.CreateTarget("about:blank").WithBrowserContextID(profile).WithNewWindow(true).Do(process)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := chromedp.NewContext(root, chromedp.WithTargetID(id))
	return ctx, func() { cancel(); _ = target.DisposeBrowserContext(profile).Do(process) }, chromedp.Run(ctx)
}

// Script returns an action that makes every later document run source before its own scripts.
func Script(source string) chromedp.Action {
	return chromedp.ActionFunc(func(ctx context.Context) error {
		_, err := page.AddScriptToEvaluateOnNewDocument(source).Do(ctx)
		return err
	})
}

func (p *Page) record(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		p.faults = append(p.faults, e.ExceptionDetails.Error())
	case *runtime.EventBindingCalled:
		p.faults = append(p.faults, "policy: "+e.Payload)
	}
}

func (p *Page) takeFaults() (faults []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	faults, p.faults = p.faults, nil
	return faults
}

// Context returns the window's chromedp context.
func (p *Page) Context() context.Context { return p.ctx }

// Run runs chromedp actions.
func (p *Page) Run(actions ...chromedp.Action) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, *patience)
	defer cancel()
	if err := chromedp.Run(ctx, actions...); err != nil {
		p.t.Fatal(err)
	}
}

// Go navigates to url and waits for the load event.
func (p *Page) Go(url string) {
	p.t.Helper()
	p.Run(chromedp.Navigate(url))
}

// Eval evaluates JavaScript, awaits it if it is a promise, and decodes the value into result, which may be nil.
func (p *Page) Eval(script string, result any) {
	p.t.Helper()
	p.Run(chromedp.Evaluate(script, result, awaitPromise))
}

func awaitPromise(e *runtime.EvaluateParams) *runtime.EvaluateParams { return e.WithAwaitPromise(true) }

// Wait waits until a JavaScript expression is truthy. The expression may use await, and the page may navigate meanwhile.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, *patience)
	defer cancel()
	err := nodetest.Until(ctx, expression, func() (ok bool, _ error) {
		if faults := p.takeFaults(); len(faults) > 0 {
			return false, fmt.Errorf("waiting until %s: %q", expression, faults)
		}
		err := chromedp.Run(ctx, chromedp.Evaluate("(async () => Boolean("+expression+"))()", &ok, awaitPromise))
		return err == nil && ok, nil
	})
	if err != nil {
		p.t.Fatalf("%v; the page shows:\n%s", err, p.Text("body"))
	}
}

// WaitText waits until a visible element that matches selector contains text.
func (p *Page) WaitText(selector, text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf("audit.find(%q, %q)", selector, text))
}

// Text returns the text of the first visible element that matches selector, or "" if there is none.
func (p *Page) Text(selector string) (text string) {
	p.t.Helper()
	p.Eval(fmt.Sprintf(`audit.find(%q, "")?.innerText ?? ""`, selector), &text)
	return text
}

// Keys presses keys. Package kb names the special ones.
func (p *Page) Keys(keys string) {
	p.t.Helper()
	p.Run(chromedp.KeyEvent(keys))
}

// Press waits for an enabled button, link or summary that contains text, focuses it and presses Enter.
func (p *Page) Press(text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf(`audit.focus("button, a[href], summary", %q)`, text))
	// Keys would send the character as a separate event, which can activate the element that gets the focus next.
	enter := func(kind input.KeyType) *input.DispatchKeyEventParams {
		return input.DispatchKeyEvent(kind).WithKey("Enter").WithCode("Enter").WithWindowsVirtualKeyCode(13)
	}
	p.Run(enter(input.KeyDown).WithText(kb.Enter), enter(input.KeyUp))
}

// Fill waits for the field that matches selector, focuses it and replaces its text.
func (p *Page) Fill(selector, text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf(`audit.focus(%q, "")`, selector))
	p.Eval(fmt.Sprintf(`document.activeElement.select(); document.execCommand("insertText", false, %q)`, text), nil)
}

// Upload chooses files, given by absolute path, in the file input that matches selector.
func (p *Page) Upload(selector string, paths ...string) {
	p.t.Helper()
	p.Run(chromedp.SetUploadFiles(selector, paths, chromedp.ByQuery))
}

// Intercept answers the requests whose URL matches pattern (with * as wildcard) with a JSON body, until stop is called. It is for states
// that a real node cannot cheaply be put in. A page has one interception at a time.
func (p *Page) Intercept(pattern string, status int, body string) (stop func()) {
	p.t.Helper()
	ctx, cancel := context.WithCancel(p.ctx)
	chromedp.ListenTarget(ctx, func(event any) {
		if e, ok := event.(*fetch.EventRequestPaused); ok {
			response := fetch.FulfillRequest(e.RequestID, int64(status)).WithBody(base64.StdEncoding.EncodeToString([]byte(body))).
				WithResponseHeaders([]*fetch.HeaderEntry{{Name: "Content-Type", Value: "application/json"}})
			go chromedp.Run(ctx, response) // a listener must not block
		}
	})
	p.Run(fetch.Enable().WithPatterns([]*fetch.RequestPattern{{URLPattern: pattern}}))
	return func() { p.Run(fetch.Disable()); cancel() }
}
