// Package sdnotify reports a node's state to systemd with the sd_notify(3) protocol, so that
// systemd knows when the node has started and can restart one that hangs.
//
// READY=1 and each periodic WATCHDOG=1 are sent only after a liveness check has succeeded. A plain
// timer would go on firing in a deadlocked process and keep it alive. Without a service manager the
// package does nothing. It does not support passing file descriptors or reloading.
package sdnotify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/hutong-project/hutong/federation/delay"
)

const (
	writeTimeout        = time.Second      // a manager that does not read must not block the node
	retryInterval       = time.Second      // pause between checks until the first one passes
	startExtendInterval = 10 * time.Second // how often the start timeout is extended
	startExtension      = 30 * time.Second // longer than the interval, so an extension may arrive late
	maxStartDuration    = 30 * time.Minute // after this the manager's own timeout applies
)

// errBlocked is returned when the service manager's socket stays full.
var errBlocked = errors.New("the service manager is not reading its socket")

// A Notifier sends notifications to the service manager. A nil Notifier does nothing. It is safe
// for concurrent use.
type Notifier struct {
	watchdogTimeout time.Duration // 0 if the manager's watchdog is disabled
	sendLockCh      chan struct{} // holds a token while a datagram is being sent
	log             *slog.Logger
}

// Connect reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID from the environment, and checks that
// the socket exists. It returns nil, nil if there is no service manager. It ignores a watchdog for a
// different process.
func Connect(log *slog.Logger) (*Notifier, error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil, nil
	}

	watchdogTimeout, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		return nil, fmt.Errorf("reading the service manager's watchdog settings: %w", err)
	}

	s := &Notifier{watchdogTimeout: max(watchdogTimeout, 0), sendLockCh: make(chan struct{}, 1), log: log}
	if err := s.notify("STATUS=starting"); err != nil && !errors.Is(err, errBlocked) {
		return nil, fmt.Errorf("connecting to the service manager at NOTIFY_SOCKET: %w", err)
	}

	return s, nil
}

// NotifyStarting keeps extending the start timeout until stop is called, for at most 30 minutes,
// because a large registry is slow to open.
func (n *Notifier) NotifyStarting() (stop func()) {
	if n == nil {
		return func() {}
	}

	return n.extendStartTimeout(startExtendInterval, startExtension, maxStartDuration)
}

func (n *Notifier) extendStartTimeout(interval, extension, maxDuration time.Duration) (stop func()) {
	ctx, cancel := context.WithTimeout(context.Background(), maxDuration)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			n.notifyOrLog("STATUS=opening the registry", extendTimeoutMessage(extension))
			if delay.Sleep(ctx, interval) != nil {
				return
			}
		}
	})

	return func() {
		cancel()
		wg.Wait()
	}
}

// NotifyServing calls checkAlive until it succeeds, and then sends READY=1. Without a watchdog it
// then returns. Otherwise it checks three times per watchdog timeout until ctx is done, and sends
// WATCHDOG=1 after each success. A check that ignores its context delays the next check.
func (n *Notifier) NotifyServing(ctx context.Context, checkAlive func(context.Context) error) {
	if n == nil {
		return
	}

	interval := retryInterval
	if n.watchdogTimeout > 0 {
		interval = min(interval, n.watchdogTimeout/3)
	}

	for !n.isAlive(ctx, max(interval, retryInterval), checkAlive) {
		if delay.Sleep(ctx, interval) != nil {
			return
		}
	}

	n.notifyOrLog(daemon.SdNotifyReady, "STATUS=serving", daemon.SdNotifyWatchdog)
	if n.watchdogTimeout == 0 {
		return
	}

	interval = n.watchdogTimeout / 3
	for delay.Sleep(ctx, interval) == nil {
		if n.isAlive(ctx, interval, checkAlive) {
			n.notifyOrLog(daemon.SdNotifyWatchdog)
		}
	}
}

func (n *Notifier) isAlive(ctx context.Context, timeout time.Duration, checkAlive func(context.Context) error) bool {
	checkCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	err := checkAlive(checkCtx)
	if err != nil && ctx.Err() == nil {
		n.log.Warn("the liveness check failed; not notifying the service manager", "error", err)
	}

	return err == nil && ctx.Err() == nil
}

// NotifyStatus sets the text that `systemctl status` shows. It joins several lines into one.
func (n *Notifier) NotifyStatus(text string) {
	if n != nil {
		n.notifyOrLog("STATUS=" + strings.Join(strings.Fields(strings.ToValidUTF8(text, "?")), " "))
	}
}

// NotifyStopping reports that the node is shutting down and will finish within the given time.
func (n *Notifier) NotifyStopping(timeout time.Duration) {
	if n != nil {
		n.notifyOrLog(daemon.SdNotifyStopping, "STATUS=stopping",
			extendTimeoutMessage(timeout), daemon.SdNotifyWatchdog)
	}
}

func extendTimeoutMessage(extension time.Duration) string {
	return fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extension.Microseconds())
}

// notifyOrLog sends one datagram. A failure is only logged.
func (n *Notifier) notifyOrLog(lines ...string) {
	if err := n.notify(strings.Join(lines, "\n")); err != nil {
		n.log.Warn("the service manager could not be notified", "what", lines[0], "error", err)
	}
}

// notify waits at most writeTimeout for daemon.SdNotify, which has no deadline. A call that is still
// blocked keeps the token, so datagrams stay in order and blocked goroutines do not accumulate.
func (n *Notifier) notify(state string) error {
	timeoutCh := time.After(writeTimeout)
	select {
	case n.sendLockCh <- struct{}{}:
	case <-timeoutCh:
		return errBlocked
	}

	errCh := make(chan error, 1)
	go func() {
		_, err := daemon.SdNotify(false, state)
		<-n.sendLockCh
		errCh <- err
	}()

	select {
	case err := <-errCh:
		return err
	case <-timeoutCh:
		return errBlocked
	}
}
