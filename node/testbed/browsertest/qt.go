package browsertest

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/remote"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

//go:embed qt.py
var qtProgram string

// openQt starts a process for one window, because Qt's DevTools can create neither a window nor a
// profile.
func openQt(t testing.TB, onError func(string)) (window, error) {
	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	dir := t.TempDir()
	cmd := exec.Command(
		"/usr/bin/python3", "-c", qtProgram, dir, // only Debian's Python has Debian's modules
		"--no-sandbox", "--disable-gpu", "--ignore-certificate-errors",
		"--no-proxy-server", "--host-resolver-rules="+hostRules,
		"--use-fake-device-for-media-stream", "--use-file-for-fake-video-capture="+cameraFile(),
	)
	cmd.Env = append(os.Environ(), timeZoneEnv, "QT_QPA_PLATFORM=offscreen", "QT_QUICK_BACKEND=software",
		fmt.Sprint("QTWEBENGINE_REMOTE_DEBUGGING=", ports[0]))
	commandPipe, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}

	ackReader, ackWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer ackWriter.Close()

	t.Cleanup(func() { _ = ackReader.Close() })
	cmd.ExtraFiles = []*os.File{ackWriter}
	address, stop, err := startProcess(cmd, dir)
	if err != nil {
		return nil, err
	}

	allocator, _ := remote.NewAllocator(context.Background(), address)
	root, disconnect := chromedp.NewContext(allocator, discardErrorLog)
	t.Cleanup(func() {
		stop()
		disconnect()

		if t.Failed() {
			output, _ := os.ReadFile(filepath.Join(dir, logFileName)) // only a diagnostic
			t.Logf("the browser printed:\n%s", output)
		}
	})

	ctx, err := waitForFirstPage(root)
	if err != nil {
		return nil, err
	}

	w := qtWindow{chromiumWindow{ctx}, commandPipe, ackReader}
	if err := w.watchErrors(onError); err != nil {
		return nil, err
	}

	agent, err := chromedp.Run(ctx, chromedp.Evaluate[string]("navigator.userAgent"))
	if err != nil || !strings.Contains(agent, " Chrome/87.") {
		return nil, fmt.Errorf("the engine of Qt is %q (error %v), want Chromium 87", agent, err)
	}

	return w, nil
}

// waitForFirstPage waits for the window that qt.py opens.
func waitForFirstPage(root context.Context) (context.Context, error) {
	for {
		targets, err := chromedp.Targets(root)
		if err != nil {
			return nil, err
		}

		if len(targets) > 0 && targets[0].URL == "about:blank" {
			// cancelled together with root
			ctx, _ := chromedp.NewContext(root, chromedp.WithTargetID(targets[0].TargetID))
			return ctx, nil
		}
	}
}

type qtWindow struct {
	chromiumWindow
	commandPipe io.Writer
	ackReader   io.Reader
}

// sendCommand sends qt.py a line and waits until it has acted.
func (w qtWindow) sendCommand(command any) error {
	if err := json.NewEncoder(w.commandPipe).Encode(command); err != nil {
		return err
	}

	_, err := w.ackReader.Read(make([]byte, 1))
	return err
}

// upload opens the field's dialogue, because Qt's DevTools may not read files.
func (w qtWindow) upload(selector string, paths []string) Action {
	script := fmt.Sprintf(`new Promise((resolve) => {
		addEventListener("change", () => resolve(), { capture: true, once: true });
		document.querySelector(%q).click();
	})`, selector)

	return func(ctx context.Context, _ window) error {
		if err := w.sendCommand(paths); err != nil {
			return err
		}

		return runActions(ctx, w, evaluate(runtime.EvaluateParams{Expression: script, UserGesture: new(true)}, nil))
	}
}

// send passes key events to qt.py, because Qt's DevTools lose them.
func (w qtWindow) send(ctx context.Context, method string, params, result any) error {
	key, isKey := params.(input.DispatchKeyEventParams)
	if !isKey {
		return w.chromiumWindow.send(ctx, method, params, result)
	}

	if !isKeyDown(key) {
		return nil
	}

	if err := w.sendCommand(key); err != nil {
		return err
	}

	// This event does nothing, but the call returns only after the page has received the key.
	release := input.DispatchMouseEventParams{Type: chromedp.MouseReleased}
	return w.chromiumWindow.send(ctx, input.DispatchMouseEvent.Method, release, nil)
}

// screenshot makes the screen as high as the page, because Chromium 87 cannot capture beyond it.
func (qtWindow) screenshot(size Size, png *[]byte) Action {
	return func(ctx context.Context, w window) error {
		height, err := chromedp.Run(ctx, chromedp.Evaluate[int64]("document.documentElement.scrollHeight"))
		if err != nil {
			return err
		}

		if err := runActions(ctx, w, setViewport(size.Width, height)); err != nil {
			return err
		}

		*png, err = chromedp.Run(ctx, chromedp.CaptureScreenshot())
		if err != nil {
			return err
		}

		return runActions(ctx, w, setViewport(size.Width, size.Height))
	}
}
