package browsertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

// A Browser is a value of the flag -browser.
type Browser string

// The browsers.
const (
	Chromium   Browser = "chromium"   // Debian's current one
	Chromium87 Browser = "chromium87" // in Qt WebEngine: the nearest to what government workstations have
	Firefox    Browser = "firefox"    // Debian's ESR
)

var chosen = flag.String("browser", string(Chromium), "chromium, chromium87 or firefox")

// In reports whether the tests run in one of the browsers.
func In(browsers ...Browser) bool { return slices.Contains(browsers, Browser(*chosen)) }

// Only skips the rest of the test unless it runs in one of the browsers. what names the means of
// testing that the others lack.
func Only(t testing.TB, what string, browsers ...Browser) {
	t.Helper()
	if !In(browsers...) {
		t.Skipf("%s cannot be made to %s", *chosen, what)
	}
}

// A window has the commands that differ among browsers. All others are commands of the DevTools
// protocol, which send takes.
type window interface {
	context() context.Context           // the parent of the contexts for actions
	activate(ctx context.Context) error // makes it the window that takes keys
	send(ctx context.Context, method string, params, result any) error
	navigate(url string) Action
	upload(selector string, paths []string) Action
	intercept(pattern string, status int, body string) (start, stop Action)
	picture(size Size, png *[]byte) Action // of the whole page
}

// openWindow opens an empty window with its own cookies and storage until the test ends. The window
// reports uncaught exceptions, and calls of its global function reportViolation, to fault.
func openWindow(t testing.TB, fault func(string)) (window, error) {
	switch Browser(*chosen) {
	case Chromium:
		return openChromium(t, fault)
	case Chromium87:
		return openQt(t, fault)
	case Firefox:
		return openFirefox(t, fault)
	}

	return nil, fmt.Errorf("unknown browser %q", *chosen)
}

// goesDown reports whether an event is the first of a key. Qt and Firefox then press and release
// the key, and ignore its other events.
func goesDown(e input.DispatchKeyEventParams) bool {
	return e.Type == kb.KeyDown || e.Type == kb.KeyRawDown
}

const zone = "TZ=Asia/Shanghai"

var listening = regexp.MustCompile(`listening on (ws://\S+)\n`)

// startProcess starts a browser that keeps its files in dir, and returns the address on which it
// takes commands.
func startProcess(cmd *exec.Cmd, dir string) (address string, stop func(), err error) {
	log, err := os.CreateTemp(dir, "log")
	if err != nil {
		return "", nil, err
	}
	defer log.Close()

	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}

	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}

	ctx, cancel := context.WithTimeout(context.Background(), *waitTimeout)
	defer cancel()

	var output []byte
	err = nodetest.Until(ctx, "the browser listens", func() (_ bool, err error) {
		output, err = os.ReadFile(log.Name())
		return listening.Match(output), err
	})
	if err != nil {
		stop()
		return "", nil, fmt.Errorf("%w; it printed:\n%s", err, output)
	}

	return string(listening.FindSubmatch(output)[1]), stop, nil
}
