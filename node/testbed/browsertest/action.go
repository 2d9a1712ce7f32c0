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

// An Action is a step in a window of any browser. An action of chromedp cannot serve here: it is
// bound to a connection of the DevTools protocol, which Firefox lacks.
type Action func(ctx context.Context, w window) error

// Command returns an action that sends a command of the DevTools protocol and discards its result.
func Command[P, R any](command cdp.Command[P, R], params P) Action {
	return func(ctx context.Context, w window) error { return w.send(ctx, command.Method, params, nil) }
}

// Script returns an action that makes every later document run source before its own scripts.
func Script(source string) Action {
	return Command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: source})
}

func viewport(width, height int64) Action {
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
		var answer runtime.EvaluateResult
		if err := w.send(ctx, runtime.Evaluate.Method, params, &answer); err != nil {
			return err
		}

		if answer.ExceptionDetails != nil {
			return &chromedp.ExceptionError{ExceptionDetails: answer.ExceptionDetails}
		}

		if result == nil {
			return nil
		}

		if len(answer.Result.Value) == 0 {
			return chromedp.ErrJSUndefined
		}

		return json.Unmarshal(answer.Result.Value, result)
	}
}

// run activates a window and runs actions in it, until one fails.
func run(ctx context.Context, w window, actions ...Action) error {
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

// RunChromedp runs an action of chromedp and returns its value. It ends the test on failure, and
// always in Firefox.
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
