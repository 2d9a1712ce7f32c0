package sdnotify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// connectWithEnv calls Connect in the given environment.
func connectWithEnv(t *testing.T, env map[string]string) (*Notifier, error) {
	for _, name := range []string{"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"} {
		t.Setenv(name, env[name])
	}

	return Connect(slog.New(slog.DiscardHandler))
}

// A fakeSystemd is a service manager's end of the socket.
type fakeSystemd struct {
	t    *testing.T
	conn *net.UnixConn
	env  map[string]string
}

func newFakeSystemdAt(t *testing.T, name string) *fakeSystemd {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { conn.Close() })
	return &fakeSystemd{t, conn, map[string]string{"NOTIFY_SOCKET": name}}
}

// newFakeSystemd listens in a temporary directory whose path is short enough for a Unix socket.
func newFakeSystemd(t *testing.T) *fakeSystemd {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { os.RemoveAll(dir) })
	return newFakeSystemdAt(t, filepath.Join(dir, "s"))
}

func (systemd *fakeSystemd) connectAndAssertStarting() *Notifier {
	systemd.t.Helper()
	notifier, err := connectWithEnv(systemd.t, systemd.env)
	if err != nil {
		systemd.t.Fatalf("Connect(%v) = %v, want nil", systemd.env, err)
	}

	if notifier == nil {
		systemd.t.Fatalf("Connect(%v) = nil, want a service", systemd.env)
	}

	systemd.assertNextMessage("STATUS=starting")
	return notifier
}

// nextMessage returns the next datagram, or "" after the timeout.
func (systemd *fakeSystemd) nextMessage(within time.Duration) string {
	systemd.t.Helper()
	if err := systemd.conn.SetReadDeadline(time.Now().Add(within)); err != nil {
		systemd.t.Fatal(err)
	}

	data := make([]byte, 4096)
	n, err := systemd.conn.Read(data)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return ""
	}

	if err != nil {
		systemd.t.Fatal(err)
	}

	return string(data[:n])
}

func (systemd *fakeSystemd) assertNextMessage(text string) {
	systemd.t.Helper()
	if got := systemd.nextMessage(10 * time.Second); got != text {
		systemd.t.Errorf("the manager heard %q, want %q", got, text)
	}
}

// startNotifyServing runs NotifyServing until the test ends or stop is called.
func startNotifyServing(t *testing.T, notifier *Notifier, alive func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		notifier.NotifyServing(ctx, alive)
		close(done)
	}()

	stop = func() {
		cancel()
		select {
		case <-done:
		case <-time.After(10 * time.Second):
			t.Error("NotifyServing() still runs 10s after its context ended")
		}
	}

	t.Cleanup(stop)
	return stop
}

func alwaysHealthy(context.Context) error { return nil }

// TestMessagesFromStartToShutdown checks the messages that systemd receives from start-up to
// shutdown.
func TestMessagesFromStartToShutdown(t *testing.T) {
	for _, kind := range []string{"path", "abstract"} {
		t.Run(kind, func(t *testing.T) {
			var systemd *fakeSystemd
			if kind == "path" {
				systemd = newFakeSystemd(t)
			} else {
				systemd = newFakeSystemdAt(t, fmt.Sprintf("@hutong-notify-%d-%d", os.Getpid(), time.Now().UnixNano()))
			}

			systemd.env["WATCHDOG_USEC"] = "60000"
			systemd.env["WATCHDOG_PID"] = fmt.Sprint(os.Getpid())
			notifier := systemd.connectAndAssertStarting()
			opened := notifier.NotifyStarting()
			systemd.assertNextMessage("STATUS=opening the registry\nEXTEND_TIMEOUT_USEC=30000000")
			opened()
			stop := startNotifyServing(t, notifier, alwaysHealthy)
			systemd.assertNextMessage("READY=1\nSTATUS=serving\nWATCHDOG=1")
			systemd.assertNextMessage("WATCHDOG=1")
			systemd.assertNextMessage("WATCHDOG=1")
			stop()
			for systemd.nextMessage(time.Millisecond) != "" { // what was sent before stop
			}

			notifier.NotifyStopping(20 * time.Second)
			systemd.assertNextMessage("STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=20000000\nWATCHDOG=1")
		})
	}
}

// TestReadyAfterCheck: a node that does not answer is not ready, and one that stops answering is
// not kept alive.
func TestReadyAfterCheck(t *testing.T) {
	systemd := newFakeSystemd(t)
	systemd.env["WATCHDOG_USEC"] = "90000"
	notifier := systemd.connectAndAssertStarting()
	checkStarted := make(chan struct{})
	checkResults := make(chan error)
	startNotifyServing(t, notifier, func(ctx context.Context) error {
		select {
		case checkStarted <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}

		select {
		case err := <-checkResults:
			return err
		case <-t.Context().Done():
			return t.Context().Err()
		}
	})

	errUnhealthy := errors.New("no answer")
	finishCheck := func(err error) {
		t.Helper()
		<-checkStarted
		checkResults <- err
	}

	assertSilentAndFailCheck := func(when string) {
		t.Helper()
		<-checkStarted // the previous check's datagram has been sent
		if got := systemd.nextMessage(time.Millisecond); got != "" {
			t.Errorf("%s the manager heard %q, want nothing", when, got)
		}

		checkResults <- errUnhealthy
	}

	finishCheck(errUnhealthy)
	assertSilentAndFailCheck("after a check that failed")
	assertSilentAndFailCheck("after a second check that failed")
	finishCheck(nil)
	systemd.assertNextMessage("READY=1\nSTATUS=serving\nWATCHDOG=1")
	finishCheck(errUnhealthy)
	assertSilentAndFailCheck("after the serving node failed a check")
	assertSilentAndFailCheck("after it failed another one")
	finishCheck(nil)
	systemd.assertNextMessage("WATCHDOG=1")
}

// No watchdog message is sent while a check hangs.
func TestHungCheck(t *testing.T) {
	systemd := newFakeSystemd(t)
	systemd.env["WATCHDOG_USEC"] = "30000"
	notifier := systemd.connectAndAssertStarting()
	hang := make(chan struct{})
	hung := make(chan struct{})
	calls := 0
	startNotifyServing(t, notifier, func(context.Context) error {
		calls++
		if calls == 2 {
			close(hung)
			<-hang
		}

		return nil
	})

	t.Cleanup(func() { close(hang) }) // before the cleanup of startNotifyServing, which waits
	systemd.assertNextMessage("READY=1\nSTATUS=serving\nWATCHDOG=1")
	<-hung
	if got := systemd.nextMessage(200 * time.Millisecond); got != "" {
		t.Errorf("while the check hangs the manager heard %q, want nothing", got)
	}
}

// While the node starts, it asks systemd once per interval to extend the start timeout. It stops
// asking when the limit has passed.
func TestStartingAsksAgainUpToItsLimit(t *testing.T) {
	const (
		interval  = time.Second
		extension = time.Minute
		limit     = 2500 * time.Millisecond
	)

	systemd := newFakeSystemd(t)
	notifier := systemd.connectAndAssertStarting()
	synctest.Test(t, func(*testing.T) {
		defer notifier.extendStartTimeout(interval, extension, limit)()
		time.Sleep(2 * limit)
	})

	for range 3 { // after 0, 1 and 2 seconds
		systemd.assertNextMessage("STATUS=opening the registry\nEXTEND_TIMEOUT_USEC=60000000")
	}

	// The marker shows that there was no fourth request.
	notifier.notifyOrLog("END")
	systemd.assertNextMessage("END")
}

// Without a watchdog for this process, NotifyServing sends one message and returns.
func TestOnlyReadyIsSentWithoutAWatchdog(t *testing.T) {
	for name, env := range map[string]map[string]string{
		"no watchdog":                {},
		"a watchdog for another one": {"WATCHDOG_USEC": "30000", "WATCHDOG_PID": fmt.Sprint(os.Getpid() + 1)},
	} {
		t.Run(name, func(t *testing.T) {
			systemd := newFakeSystemd(t)
			maps.Copy(systemd.env, env)

			systemd.connectAndAssertStarting().NotifyServing(t.Context(), alwaysHealthy) // returns by itself
			systemd.assertNextMessage("READY=1\nSTATUS=serving\nWATCHDOG=1")
			if got := systemd.nextMessage(time.Millisecond); got != "" {
				t.Errorf("then the manager heard %q, want nothing", got)
			}
		})
	}
}

func TestNilNotifierWithoutSocketDoesNothing(t *testing.T) {
	notifier, err := connectWithEnv(t, nil)
	if notifier != nil || err != nil {
		t.Fatalf("Connect(no NOTIFY_SOCKET) = %v, %v, want nil, nil", notifier, err)
	}

	notifier.NotifyStarting()()
	notifier.NotifyServing(t.Context(), func(context.Context) error {
		t.Error("a check nobody asked for")
		return nil
	})

	notifier.NotifyStopping(time.Second)
}

func TestConnectRefusesInvalidEnvironment(t *testing.T) {
	systemd := newFakeSystemd(t)
	for _, test := range []struct {
		socket, usec, wantErr string
	}{
		{"relative/socket", "", "NOTIFY_SOCKET"},
		{"vsock:2:1234", "", "NOTIFY_SOCKET"},
		{systemd.env["NOTIFY_SOCKET"] + "-gone", "", "NOTIFY_SOCKET"},
		{systemd.env["NOTIFY_SOCKET"], "0", "WATCHDOG_USEC"},
		{systemd.env["NOTIFY_SOCKET"], "-5", "WATCHDOG_USEC"},
		{systemd.env["NOTIFY_SOCKET"], "30s", "WATCHDOG_USEC"},
	} {
		env := map[string]string{"NOTIFY_SOCKET": test.socket, "WATCHDOG_USEC": test.usec}
		notifier, err := connectWithEnv(t, env)
		if notifier != nil {
			t.Errorf("Connect(%v): notifier = %v, want nil", env, notifier)
		}

		if err == nil {
			t.Fatalf("Connect(%v) succeeded, want an error", env)
		}

		if !strings.Contains(err.Error(), test.wantErr) {
			t.Errorf("Connect(%v): error = %q, want %q in it", env, err, test.wantErr)
		}
	}
}

// A service manager that has closed its socket neither stops nor blocks the node.
func TestClosedSocketDoesNotBlock(t *testing.T) {
	systemd := newFakeSystemd(t)
	notifier := systemd.connectAndAssertStarting()
	systemd.conn.Close()
	notifier.NotifyServing(t.Context(), alwaysHealthy)
	notifier.NotifyStopping(time.Second)
}

func TestFullSocketDoesNotBlock(t *testing.T) {
	notifier := newFakeSystemd(t).connectAndAssertStarting()
	var err error
	for err == nil {
		err = notifier.notify("WATCHDOG=1")
	}

	if runtime.GOOS == "linux" && !errors.Is(err, errBlocked) { // other systems fail the write
		t.Errorf("notify() on a full socket = %v, want %v", err, errBlocked)
	}
}
