package browsertest

import (
	"context"
	"encoding/json"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// An Action is a step in a window of any browser. chromedp's actions cannot be used here, because
// they are bound to a DevTools protocol connection, which Firefox does not have.
type Action func(ctx context.Context, w window) error

// Command returns an action that sends a command of the DevTools protocol and discards its result.
func Command[P, R any](command cdp.Command[P, R], params P) Action {
	return func(ctx context.Context, w window) error { return w.send(ctx, command.Method, params, nil) }
}

// PreloadScript returns an action that makes every later document run source before its own
// scripts.
func PreloadScript(source string) Action {
	return Command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: source})
}

func setViewport(width, height int64) Action {
	return Command(emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{
		Width:             width,
		Height:            height,
		DeviceScaleFactor: 1,
	})
}

// evaluate awaits the value of a script and decodes it into result, which may be nil.
func evaluate(params runtime.EvaluateParams, result any) Action {
	params.AwaitPromise = new(true)
	params.ReturnByValue = new(true)

	return func(ctx context.Context, w window) error {
		var response runtime.EvaluateResult
		if err := w.send(ctx, runtime.Evaluate.Method, params, &response); err != nil {
			return err
		}

		if response.ExceptionDetails != nil {
			return &chromedp.ExceptionError{ExceptionDetails: response.ExceptionDetails}
		}

		if result == nil {
			return nil
		}

		if len(response.Result.Value) == 0 {
			return chromedp.ErrJSUndefined
		}

		return json.Unmarshal(response.Result.Value, result)
	}
}

// runActions activates a window and runs actions in it, until one fails.
func runActions(ctx context.Context, w window, actions ...Action) error {
	if err := w.activate(ctx); err != nil {
		return err
	}

	for _, action := range actions {
		if err := action(ctx, w); err != nil {
			return err
		}
	}

	return nil
}

// RunChromedp runs a chromedp action and returns its value. It fails the test if the action fails,
// which it always does in Firefox.
//
// In Chromium 87, an action with a selector times out once the document has lost a frame. That
// browser gives execution contexts no unique ID, so chromedp forgets all of them when one ends.
func RunChromedp[T any](p *Page, action chromedp.Action[T]) (value T) {
	p.t.Helper()
	p.Run(func(ctx context.Context, _ window) (err error) {
		value, err = chromedp.Run(ctx, action)
		return err
	})

	return value
}
