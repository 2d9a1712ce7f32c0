package browsertest

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

//go:embed qt.py
var qtProgram string

// openQt starts a process for one window, because Qt's DevTools can create neither a window nor a
// profile.
func openQt(t testing.TB, fault func(string)) (window, error) {
	ports, err := freeports.Take(1)
	if err != nil {
		return nil, err
	}

	dir := t.TempDir()
	cmd := exec.Command(
		"/usr/bin/python3", "-c", qtProgram, dir, // only Debian's Python has Debian's modules
		"--no-sandbox", "--disable-gpu", "--ignore-certificate-errors",
		"--no-proxy-server", "--host-resolver-rules="+hostRules,
		"--use-fake-device-for-media-stream", "--use-file-for-fake-video-capture="+filmFile(),
	)
	cmd.Env = append(
		os.Environ(),
		zone,
		"QT_QPA_PLATFORM=offscreen",
		"QT_QUICK_BACKEND=software",
		fmt.Sprint("QTWEBENGINE_REMOTE_DEBUGGING=", ports[0]),
	)
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}

	done, confirm, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer confirm.Close()

	t.Cleanup(func() { _ = done.Close() })
	cmd.ExtraFiles = []*os.File{confirm}
	address, stop, err := startProcess(cmd, dir)
	if err != nil {
		return nil, err
	}

	allocator, _ := chromedp.NewRemoteAllocator(context.Background(), address, chromedp.NoModifyURL)
	root, disconnect := chromedp.NewContext(allocator, quiet)
	t.Cleanup(func() {
		stop()
		disconnect()
	})

	ctx, err := firstPage(root)
	if err != nil {
		return nil, err
	}

	w := qtWindow{chromiumWindow{ctx}, orders, done}
	if err := w.watch(fault); err != nil {
		return nil, err
	}

	var agent string
	err = chromedp.Run(ctx, chromedp.Evaluate("navigator.userAgent", &agent))
	if err != nil || !strings.Contains(agent, " Chrome/87.") {
		return nil, fmt.Errorf("the engine of Qt is %q (error %v), want Chromium 87", agent, err)
	}

	return w, nil
}

// firstPage waits for the window that qt.py opens.
func firstPage(root context.Context) (context.Context, error) {
	for {
		targets, err := chromedp.Targets(root)
		if err != nil {
			return nil, err
		}

		if len(targets) > 0 && targets[0].URL == "about:blank" {
			ctx, _ := chromedp.NewContext(root, chromedp.WithTargetID(targets[0].TargetID)) // ends with root
			return ctx, nil
		}
	}
}

type qtWindow struct {
	chromiumWindow
	orders io.Writer
	done   io.Reader
}

// tell sends qt.py a line and waits until it has acted.
func (w qtWindow) tell(order any) error {
	if err := json.NewEncoder(w.orders).Encode(order); err != nil {
		return err
	}

	_, err := w.done.Read(make([]byte, 1))
	return err
}

// upload opens the field's dialogue, because Qt's DevTools may not read files.
func (w qtWindow) upload(selector string, paths []string) chromedp.Action {
	script := fmt.Sprintf(`new Promise((resolve) => {
		addEventListener("change", () => resolve(), { capture: true, once: true });
		document.querySelector(%q).click();
	})`, selector)
	asUser := func(e *runtime.EvaluateParams) *runtime.EvaluateParams { return e.WithUserGesture(true) }
	return chromedp.Tasks{
		chromedp.ActionFunc(func(context.Context) error { return w.tell(paths) }),
		chromedp.Evaluate(script, nil, asUser, awaitPromise),
	}
}

// run gives keys to qt.py, because Qt's DevTools lose them.
func (w qtWindow) run(ctx context.Context, actions ...chromedp.Action) error {
	for _, action := range actions {
		if key, ok := action.(*input.DispatchKeyEventParams); ok {
			if !goesDown(key) {
				continue
			}

			if err := w.tell(key); err != nil {
				return err
			}

			// does nothing, but returns only after the page has had the key
			action = input.DispatchMouseEvent(input.MouseReleased, 0, 0)
		}

		if err := chromedp.Run(ctx, action); err != nil {
			return err
		}
	}

	return nil
}

// picture makes the screen as high as the page, because Chromium 87 cannot capture beyond it.
func (qtWindow) picture(size Size, png *[]byte) chromedp.Action {
	var height int64
	return chromedp.Tasks{
		chromedp.Evaluate("document.documentElement.scrollHeight", &height),
		chromedp.ActionFunc(func(ctx context.Context) error {
			return chromedp.EmulateViewport(size.Width, height).Do(ctx)
		}),
		chromedp.CaptureScreenshot(png),
		chromedp.EmulateViewport(size.Width, size.Height),
	}
}
