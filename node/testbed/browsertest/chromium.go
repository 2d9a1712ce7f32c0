package browsertest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/inspector"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// discardErrorLog drops the error that chromedp logs for each event that is missing from its
// protocol tables.
var discardErrorLog = chromedp.WithErrorf(func(string, ...any) {})

const hostRules = "MAP " + RemoteHost + " 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.*"

// sharedChromium starts the shared process at its first call.
var sharedChromium = sync.OnceValues(func() (context.Context, error) {
	options := append(
		chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox,
		chromedp.DisableGPU,
		chromedp.IgnoreCertErrors,
		chromedp.StartTimeout(2*time.Minute),
		chromedp.Env(timeZoneEnv),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", hostRules),
		chromedp.Flag("deny-permission-prompts", true),
		chromedp.Flag("use-fake-device-for-media-stream", true),
		chromedp.Flag("use-file-for-fake-video-capture", cameraFile()),
	)
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(allocator, discardErrorLog)
	stopBrowser = func() {
		cancel()
		stop()
	}

	return ctx, chromedp.Do(ctx)
})

func openChromium(t testing.TB, onError func(string)) (window, error) {
	root, err := sharedChromium()
	if err != nil {
		return nil, err
	}

	ctx, cancel := chromedp.NewContext(root, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)

	w := chromiumWindow{ctx}
	return w, w.watchErrors(onError)
}

type chromiumWindow struct{ ctx context.Context }

func (w chromiumWindow) watchErrors(onError func(string)) error {
	if err := chromedp.Do(w.ctx); err != nil { // attaches to the window
		return err
	}

	err := chromedp.Listen(w.ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			exception := chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}
			onError(exception.Error())
		case *runtime.EventBindingCalled:
			onError("policy: " + e.Payload)
		case *inspector.EventTargetCrashed: // later commands would only time out
			onError("the browser's renderer process crashed")
		}
	})
	if err != nil {
		return err
	}

	return runActions(w.ctx, w,
		Command(runtime.AddBinding, runtime.AddBindingParams{Name: "reportViolation"}),
		Command(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}),
	)
}

func (w chromiumWindow) context() context.Context { return w.ctx }

// activate has nothing to do, because every window emulates the focus.
func (chromiumWindow) activate(context.Context) error { return nil }

func (w chromiumWindow) send(ctx context.Context, method string, params, result any) error {
	return chromedp.FromContext(w.ctx).Target.Call(ctx, method, params, result)
}

func (chromiumWindow) navigate(url string) Action {
	return func(ctx context.Context, _ window) error { return chromedp.Do(ctx, chromedp.Navigate(url)) }
}

func (chromiumWindow) upload(selector string, paths []string) Action {
	return func(ctx context.Context, _ window) error {
		return chromedp.Do(ctx, chromedp.SetUploadFiles(chromedp.CSS(selector), paths))
	}
}

func (chromiumWindow) screenshot(_ Size, png *[]byte) Action {
	return func(ctx context.Context, _ window) (err error) {
		*png, err = chromedp.Run(ctx, chromedp.FullScreenshot(100))
		return err
	}
}

func (w chromiumWindow) intercept(pattern string, status int, body string) (start, stop Action) {
	listenCtx, cancel := context.WithCancel(w.ctx)
	respond := func(event any) {
		if e, ok := event.(*fetch.EventRequestPaused); ok {
			fulfil := Command(fetch.FulfillRequest, fetch.FulfillRequestParams{
				RequestID:       e.RequestID,
				ResponseCode:    int64(status),
				ResponseHeaders: []*fetch.HeaderEntry{{Name: "Content-Type", Value: "application/json"}},
				Body:            []byte(body),
			})
			go fulfil(listenCtx, w) // a listener must not block
		}
	}

	start = func(ctx context.Context, _ window) error {
		if err := chromedp.Listen(listenCtx, respond); err != nil {
			return err
		}

		params := fetch.EnableParams{Patterns: []*fetch.RequestPattern{{URLPattern: pattern}}}
		return w.send(ctx, fetch.Enable.Method, params, nil)
	}

	return start, func(ctx context.Context, _ window) error {
		defer cancel()
		return w.send(ctx, fetch.Disable.Method, cdp.Empty{}, nil)
	}
}
