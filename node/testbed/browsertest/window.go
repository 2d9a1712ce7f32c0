package browsertest

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
	Chromium   Browser = "chromium"   // Debian's current version
	Chromium87 Browser = "chromium87" // in Qt WebEngine: the nearest to what government workstations have
	Firefox    Browser = "firefox"    // Debian's ESR
)

var browserFlag = flag.String("browser", string(Chromium), "chromium, chromium87 or firefox")

// IsRunningIn reports whether the tests run in one of the given browsers.
func IsRunningIn(browsers ...Browser) bool { return slices.Contains(browsers, Browser(*browserFlag)) }

// SkipUnlessSupported skips the rest of the test unless it runs in one of the given browsers. capability says what
// the other browsers cannot be made to do.
func SkipUnlessSupported(t testing.TB, capability string, browsers ...Browser) {
	t.Helper()
	if !IsRunningIn(browsers...) {
		t.Skipf("%s cannot be made to %s", *browserFlag, capability)
	}
}

// A window has the commands that differ among browsers. All others are commands of the DevTools
// protocol, which send takes.
type window interface {
	context() context.Context           // the parent of the contexts for actions
	activate(ctx context.Context) error // gives the window the keyboard focus
	send(ctx context.Context, method string, params, result any) error
	navigate(url string) Action
	upload(selector string, paths []string) Action
	intercept(pattern string, status int, body string) (start, stop Action)
	screenshot(size Size, png *[]byte) Action // captures the whole page
}

// openWindow opens an empty window with its own cookies and storage until the test ends. The window
// reports uncaught exceptions, and calls of its global function reportViolation, to onError.
func openWindow(t testing.TB, onError func(string)) (window, error) {
	switch Browser(*browserFlag) {
	case Chromium:
		return openChromium(t, onError)
	case Chromium87:
		return openQt(t, onError)
	case Firefox:
		return openFirefox(t, onError)
	}

	return nil, fmt.Errorf("unknown browser %q", *browserFlag)
}

// isKeyDown reports whether an event is the first event of a key press. Qt and Firefox then press
// and release the key, and ignore its other events.
func isKeyDown(e input.DispatchKeyEventParams) bool {
	return e.Type == kb.KeyDown || e.Type == kb.KeyRawDown
}

const timeZoneEnv = "TZ=Asia/Shanghai"

// logFileName is the file in a browser's directory that receives the browser's output.
const logFileName = "browser.log"

var listenAddressPattern = regexp.MustCompile(`listening on (ws://\S+)\n`)

// startProcess starts a browser that keeps its files in dir, and returns the address on which it
// takes commands.
func startProcess(cmd *exec.Cmd, dir string) (address string, stop func(), err error) {
	logFile, err := os.Create(filepath.Join(dir, logFileName))
	if err != nil {
		return "", nil, err
	}
	defer logFile.Close()

	cmd.Stdout = logFile
	cmd.Stderr = logFile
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
	err = nodetest.WaitFor(ctx, "the browser listens", func() (_ bool, err error) {
		output, err = os.ReadFile(logFile.Name())
		return listenAddressPattern.Match(output), err
	})
	if err != nil {
		stop()
		return "", nil, fmt.Errorf("%w; it printed:\n%s", err, output)
	}

	return string(listenAddressPattern.FindSubmatch(output)[1]), stop, nil
}
