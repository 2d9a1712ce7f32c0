package browsertest

import (
	"context"
	"encoding/base64"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"
)

// quiet drops the error that chromedp logs for each event that its protocol tables lack.
var quiet = chromedp.WithErrorf(func(string, ...any) {})

const hostRules = "MAP " + RemoteHost + " 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"

// chromium starts the shared process at its first call.
var chromium = sync.OnceValues(func() (context.Context, error) {
	options := append(
		chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox,
		chromedp.DisableGPU,
		chromedp.IgnoreCertErrors,
		chromedp.WSURLReadTimeout(2*time.Minute),
		chromedp.Env(zone),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", hostRules),
		chromedp.Flag("deny-permission-prompts", true),
		chromedp.Flag("use-fake-device-for-media-stream", true),
		chromedp.Flag("use-file-for-fake-video-capture", filmFile()),
	)
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(allocator, quiet)
	stopBrowser = func() {
		cancel()
		stop()
	}

	return ctx, chromedp.Run(ctx)
})

// openChromium does not use chromedp.WithNewBrowserContext, which asks for a tab where Chromium
// needs a window.
func openChromium(t testing.TB, fault func(string)) (window, error) {
	root, err := chromium()
	if err != nil {
		return nil, err
	}

	process := cdp.WithExecutor(root, chromedp.FromContext(root).Browser)
	profile, err := target.CreateBrowserContext().Do(process)
	if err != nil {
		return nil, err
	}

	id, err := target.CreateTarget("about:blank").WithBrowserContextID(profile).WithNewWindow(true).Do(process)
	if err != nil {
		return nil, err
	}

	ctx, cancel := chromedp.NewContext(root, chromedp.WithTargetID(id))
	t.Cleanup(func() {
		cancel()
		_ = target.DisposeBrowserContext(profile).Do(process)
	})

	w := chromiumWindow{ctx}
	return w, w.watch(fault)
}

type chromiumWindow struct{ ctx context.Context }

func (w chromiumWindow) watch(fault func(string)) error {
	chromedp.ListenTarget(w.ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			fault(e.ExceptionDetails.Error())
		case *runtime.EventBindingCalled:
			fault("policy: " + e.Payload)
		}
	})

	return chromedp.Run(w.ctx, runtime.AddBinding("reportViolation"), emulation.SetFocusEmulationEnabled(true))
}

func (w chromiumWindow) context() context.Context { return w.ctx }

func (chromiumWindow) run(ctx context.Context, actions ...chromedp.Action) error {
	return chromedp.Run(ctx, actions...)
}

func (chromiumWindow) navigate(url string) chromedp.Action { return chromedp.Navigate(url) }

func (chromiumWindow) upload(selector string, paths []string) chromedp.Action {
	return chromedp.SetUploadFiles(selector, paths, chromedp.ByQuery)
}

func (chromiumWindow) picture(_ Size, png *[]byte) chromedp.Action {
	return chromedp.FullScreenshot(png, 100)
}

func (w chromiumWindow) intercept(pattern string, status int, body string) (start, stop chromedp.Action) {
	ctx, cancel := context.WithCancel(w.ctx)
	chromedp.ListenTarget(ctx, func(event any) {
		if e, ok := event.(*fetch.EventRequestPaused); ok {
			response := fetch.FulfillRequest(
				e.RequestID,
				int64(status),
			).WithBody(base64.StdEncoding.EncodeToString([]byte(body))).
				WithResponseHeaders([]*fetch.HeaderEntry{{Name: "Content-Type", Value: "application/json"}})
			go chromedp.Run(ctx, response) // a listener must not block
		}
	})

	return fetch.Enable().WithPatterns(
			[]*fetch.RequestPattern{{URLPattern: pattern}},
		), chromedp.ActionFunc(func(ctx context.Context) error {
			defer cancel()
			return fetch.Disable().Do(ctx)
		})
}
