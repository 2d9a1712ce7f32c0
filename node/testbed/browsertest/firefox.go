package browsertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
)

const firefoxSettings = `user_pref("network.dns.localDomains", "` + RemoteHost + `");
user_pref("network.proxy.type", 0);
user_pref("browser.cache.disk.enable", false);
user_pref("browser.cache.memory.enable", false);
user_pref("browser.download.alwaysOpenPanel", false);
user_pref("media.navigator.streams.fake", true);
user_pref("media.navigator.permission.disabled", true);
`

// sharedFirefox starts the shared process at its first call.
var sharedFirefox = sync.OnceValues(func() (*bidiConn, error) {
	if err := os.WriteFile(filepath.Join(scratchDir(), "user.js"), []byte(firefoxSettings), 0o600); err != nil {
		return nil, err
	}

	cmd := exec.Command(
		"firefox-esr", "--headless", "--no-remote", "--profile", scratchDir(), "--remote-debugging-port", "0",
	)
	cmd.Env = append(os.Environ(), timeZoneEnv, "HOME="+scratchDir())
	address, stop, err := startProcess(cmd, scratchDir())
	if err != nil {
		return nil, err
	}

	stopBrowser = stop
	ctx, cancel := context.WithTimeout(context.Background(), *waitTimeout)
	defer cancel()

	b, err := dialBidi(ctx, address+"/session")
	if err != nil {
		return nil, err
	}

	capabilities := object{"alwaysMatch": object{"acceptInsecureCerts": true}}
	if err := b.call(ctx, "session.new", object{"capabilities": capabilities}, nil); err != nil {
		return b, err
	}

	events := []string{"log.entryAdded", "network.beforeRequestSent"}
	return b, b.call(ctx, "session.subscribe", object{"events": events}, nil)
})

type firefoxWindow struct {
	*bidiConn
	id               string
	onBlockedRequest atomic.Pointer[func(bidiEvent)] // responds to an intercepted request
}

func openFirefox(t testing.TB, onError func(string)) (window, error) {
	b, err := sharedFirefox()
	if err != nil {
		return nil, err
	}

	var result struct{ UserContext, Context string }
	if err := b.call(t.Context(), "browser.createUserContext", object{}, &result); err != nil {
		return nil, err
	}

	profile := result.UserContext
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), *waitTimeout)
		defer cancel()
		_ = b.call(ctx, "browser.removeUserContext", object{"userContext": profile}, nil)
	})

	err = b.call(t.Context(), "browsingContext.create", object{"type": "window", "userContext": profile}, &result)
	if err != nil {
		return nil, err
	}

	w := &firefoxWindow{bidiConn: b, id: result.Context}
	b.listeners.Store(w.id, func(e bidiEvent) {
		if e.IsBlocked {
			go (*w.onBlockedRequest.Load())(e) // a listener must not block
		} else if e.Level == "error" {
			onError(e.Text)
		}
	})

	return w, runActions(
		t.Context(),
		w,
		PreloadScript(`window.reportViolation = (text) => console.error("policy: " + text);`),
	)
}

func (*firefoxWindow) context() context.Context { return context.Background() }

// focusedWindow is the window that has the focus. Only that window receives keys and text.
var focusedWindow atomic.Pointer[firefoxWindow]

func (w *firefoxWindow) activate(ctx context.Context) error {
	if focusedWindow.Swap(w) == w {
		return nil
	}

	return w.call(ctx, "browsingContext.activate", object{"context": w.id}, nil)
}

// send translates the commands of the DevTools protocol that a Page sends.
func (w *firefoxWindow) send(ctx context.Context, method string, params, result any) error {
	switch p := params.(type) {
	case runtime.EvaluateParams:
		value, err := w.evaluate(ctx, p.Expression)
		text, _ := json.Marshal(remoteValueToJSON(value)) // it came from JSON
		result.(*runtime.EvaluateResult).Result = &runtime.RemoteObject{Value: text}
		return err
	case page.AddScriptToEvaluateOnNewDocumentParams:
		return w.call(ctx, "script.addPreloadScript", object{
			"functionDeclaration": "() => {" + p.Source + "\n}",
			"contexts":            []string{w.id},
		}, nil)
	case emulation.SetDeviceMetricsOverrideParams:
		return w.call(ctx, "browsingContext.setViewport", object{
			"context":  w.id,
			"viewport": object{"width": p.Width, "height": p.Height},
		}, nil)
	case input.DispatchKeyEventParams:
		return w.pressKey(ctx, p)
	}

	if method == network.ClearBrowserCache.Method { // the cache is off
		return nil
	}

	return fmt.Errorf("%s has no translation for Firefox; see browsertest.Only", method)
}

// evaluate returns a script.RemoteValue.
func (w *firefoxWindow) evaluate(ctx context.Context, script string) (object, error) {
	var response struct {
		Result           object
		ExceptionDetails *struct{ Text string }
	}
	err := w.call(ctx, "script.evaluate", object{
		"expression":   script,
		"target":       object{"context": w.id},
		"awaitPromise": true,
	}, &response)
	if response.ExceptionDetails != nil {
		return nil, errors.New(response.ExceptionDetails.Text)
	}

	return response.Result, err
}

// webDriverKeys has the characters that stand for special keys (WebDriver, "Keyboard actions").
var webDriverKeys = map[string]rune{
	"Backspace":  0xE003,
	"Tab":        0xE004,
	"Enter":      0xE006,
	"Escape":     0xE00C,
	"PageUp":     0xE00E,
	"PageDown":   0xE00F,
	"End":        0xE010,
	"Home":       0xE011,
	"ArrowLeft":  0xE012,
	"ArrowUp":    0xE013,
	"ArrowRight": 0xE014,
	"ArrowDown":  0xE015,
	"F2":         0xE032,
	"F3":         0xE033,
	"F4":         0xE034,
	"F6":         0xE036,
	"F7":         0xE037,
	"F8":         0xE038,
	"F9":         0xE039,
}

func (w *firefoxWindow) pressKey(ctx context.Context, e input.DispatchKeyEventParams) error {
	if !isKeyDown(e) {
		return nil
	}

	key := e.Key
	if special, ok := webDriverKeys[key]; ok {
		key = string(special)
	}

	keys := object{
		"type":    "key",
		"id":      "keyboard",
		"actions": []object{{"type": "keyDown", "value": key}, {"type": "keyUp", "value": key}},
	}
	return w.call(ctx, "input.performActions", object{"context": w.id, "actions": []object{keys}}, nil)
}

func (w *firefoxWindow) navigate(url string) Action {
	return func(ctx context.Context, _ window) error {
		return w.call(ctx, "browsingContext.navigate", object{"context": w.id, "url": url, "wait": "complete"}, nil)
	}
}

func (w *firefoxWindow) upload(selector string, paths []string) Action {
	return func(ctx context.Context, _ window) error {
		field, err := w.evaluate(ctx, fmt.Sprintf("document.querySelector(%q)", selector))
		if err != nil {
			return err
		}

		return w.call(ctx, "input.setFiles", object{
			"context": w.id,
			"element": object{"sharedId": field["sharedId"]},
			"files":   paths,
		}, nil)
	}
}

func (w *firefoxWindow) screenshot(_ Size, png *[]byte) Action {
	return func(ctx context.Context, _ window) error {
		return w.call(ctx, "browsingContext.captureScreenshot",
			object{"context": w.id, "origin": "document"}, &struct{ Data *[]byte }{png})
	}
}

// intercept pauses every request, because the patterns of BiDi have no wildcard.
func (w *firefoxWindow) intercept(pattern string, status int, body string) (start, stop Action) {
	urlPattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
	stringValue := func(value string) object { return object{"type": "string", "value": value} }
	w.onBlockedRequest.Store(new(func(e bidiEvent) {
		method := "network.continueRequest"
		params := object{"request": e.Request.Request}
		if urlPattern.MatchString(e.Request.URL) {
			method = "network.provideResponse"
			params["statusCode"] = status
			params["body"] = stringValue(body)
			params["headers"] = []object{{"name": "Content-Type", "value": stringValue("application/json")}}
		}

		_ = w.call(context.Background(), method, params, nil) // the page may have dropped the request
	}))

	var interception object
	start = func(ctx context.Context, _ window) error {
		return w.call(ctx, "network.addIntercept", object{
			"phases":   []string{"beforeRequestSent"},
			"contexts": []string{w.id},
		}, &interception)
	}

	return start, func(ctx context.Context, _ window) error {
		return w.call(ctx, "network.removeIntercept", interception, nil)
	}
}
