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

// firefox starts the shared process at its first call.
var firefox = sync.OnceValues(func() (*bidi, error) {
	if err := os.WriteFile(filepath.Join(scratch(), "user.js"), []byte(firefoxSettings), 0o600); err != nil {
		return nil, err
	}

	cmd := exec.Command(
		"firefox-esr", "--headless", "--no-remote", "--profile", scratch(), "--remote-debugging-port", "0",
	)
	cmd.Env = append(os.Environ(), zone, "HOME="+scratch())
	address, stop, err := startProcess(cmd, scratch())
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

	return b, errors.Join(
		b.call(ctx, "session.new", object{
			"capabilities": object{"alwaysMatch": object{"acceptInsecureCerts": true}},
		}, nil),
		b.call(ctx, "session.subscribe", object{
			"events": []string{"log.entryAdded", "network.beforeRequestSent"},
		}, nil))
})

type firefoxWindow struct {
	*bidi
	id      string
	blocked atomic.Pointer[func(bidiEvent)] // answers an intercepted request
}

func openFirefox(t testing.TB, fault func(string)) (window, error) {
	b, err := firefox()
	if err != nil {
		return nil, err
	}

	var made struct{ UserContext, Context string }
	if err := b.call(t.Context(), "browser.createUserContext", object{}, &made); err != nil {
		return nil, err
	}

	profile := made.UserContext
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), *waitTimeout)
		defer cancel()
		_ = b.call(ctx, "browser.removeUserContext", object{"userContext": profile}, nil)
	})

	err = b.call(t.Context(), "browsingContext.create", object{"type": "window", "userContext": profile}, &made)
	if err != nil {
		return nil, err
	}

	w := &firefoxWindow{bidi: b, id: made.Context}
	b.listeners.Store(w.id, func(e bidiEvent) {
		if e.IsBlocked {
			go (*w.blocked.Load())(e) // a listener must not block
		} else if e.Level == "error" {
			fault(e.Text)
		}
	})

	return w, run(t.Context(), w, Script(`window.reportViolation = (text) => console.error("policy: " + text);`))
}

func (*firefoxWindow) context() context.Context { return context.Background() }

// inFront is the window that has the focus. Only that one takes keys and text.
var inFront atomic.Pointer[firefoxWindow]

func (w *firefoxWindow) activate(ctx context.Context) error {
	if inFront.Swap(w) == w {
		return nil
	}

	return w.call(ctx, "browsingContext.activate", object{"context": w.id}, nil)
}

// send translates the commands of the DevTools protocol that a Page sends.
func (w *firefoxWindow) send(ctx context.Context, method string, params, result any) error {
	switch p := params.(type) {
	case runtime.EvaluateParams:
		value, err := w.evaluate(ctx, p.Expression)
		text, _ := json.Marshal(plain(value)) // it came from JSON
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
		return w.press(ctx, p)
	}

	if method == network.ClearBrowserCache.Method { // the cache is off
		return nil
	}

	return fmt.Errorf("%s has no translation for Firefox; see browsertest.Only", method)
}

// evaluate returns a script.RemoteValue.
func (w *firefoxWindow) evaluate(ctx context.Context, script string) (object, error) {
	var answer struct {
		Result           object
		ExceptionDetails *struct{ Text string }
	}
	err := w.call(ctx, "script.evaluate", object{
		"expression":   script,
		"target":       object{"context": w.id},
		"awaitPromise": true,
	}, &answer)
	if answer.ExceptionDetails != nil {
		return nil, errors.New(answer.ExceptionDetails.Text)
	}

	return answer.Result, err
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

func (w *firefoxWindow) press(ctx context.Context, e input.DispatchKeyEventParams) error {
	if !goesDown(e) {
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

func (w *firefoxWindow) picture(_ Size, png *[]byte) Action {
	return func(ctx context.Context, _ window) error {
		return w.call(
			ctx,
			"browsingContext.captureScreenshot",
			object{"context": w.id, "origin": "document"},
			&struct{ Data *[]byte }{png},
		)
	}
}

// intercept stops every request, because the patterns of BiDi have no wildcard.
func (w *firefoxWindow) intercept(pattern string, status int, body string) (start, stop Action) {
	wanted := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
	text := func(value string) object { return object{"type": "string", "value": value} }
	w.blocked.Store(new(func(e bidiEvent) {
		method := "network.continueRequest"
		params := object{"request": e.Request.Request}
		if wanted.MatchString(e.Request.URL) {
			method = "network.provideResponse"
			params["statusCode"] = status
			params["body"] = text(body)
			params["headers"] = []object{{"name": "Content-Type", "value": text("application/json")}}
		}

		_ = w.call(context.Background(), method, params, nil) // the page may have dropped the request
	}))

	var added object
	start = func(ctx context.Context, _ window) error {
		return w.call(ctx, "network.addIntercept", object{
			"phases":   []string{"beforeRequestSent"},
			"contexts": []string{w.id},
		}, &added)
	}

	return start, func(ctx context.Context, _ window) error {
		return w.call(ctx, "network.removeIntercept", added, nil)
	}
}
