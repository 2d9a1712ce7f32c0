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
	writeTimeout  = time.Second      // a manager that does not read must not block the node
	retryInterval = time.Second      // pause between checks until the first one passes
	startStep     = 10 * time.Second // how often the start timeout is extended
	startExtra    = 30 * time.Second // length of each extension; exceeds startStep, so one may be late
	startLimit    = 30 * time.Minute // after this the manager's own timeout applies
)

// errBlocked is returned when the service manager's socket stays full.
var errBlocked = errors.New("the service manager is not reading its socket")

// A Service sends notifications to the service manager. A nil Service does nothing. It is safe for
// concurrent use.
type Service struct {
	watchdog time.Duration // the manager's watchdog timeout; 0 if disabled
	sending  chan struct{} // holds a token while a datagram is being sent
	log      *slog.Logger
}

// Connect reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID from the environment, and checks that
// the socket exists. It returns nil, nil if there is no service manager. It ignores a watchdog for a
// different process.
func Connect(log *slog.Logger) (*Service, error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil, nil
	}

	watchdog, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		return nil, fmt.Errorf("reading the service manager's watchdog settings: %w", err)
	}

	s := &Service{watchdog: max(watchdog, 0), sending: make(chan struct{}, 1), log: log}
	if err := s.notify("STATUS=starting"); err != nil && !errors.Is(err, errBlocked) {
		return nil, fmt.Errorf("connecting to the service manager at NOTIFY_SOCKET: %w", err)
	}

	return s, nil
}

// Starting extends the start timeout until opened is called, for at most 30 minutes. A large
// registry opens slowly.
func (s *Service) Starting() (opened func()) {
	if s == nil {
		return func() {}
	}

	return s.starting(startStep, startExtra, startLimit)
}

func (s *Service) starting(step, extra, most time.Duration) (opened func()) {
	ctx, cancel := context.WithTimeout(context.Background(), most)
	var done sync.WaitGroup
	done.Go(func() {
		for {
			s.send("STATUS=opening the registry", extend(extra))
			if delay.Sleep(ctx, step) != nil {
				return
			}
		}
	})

	return func() {
		cancel()
		done.Wait()
	}
}

// Serving calls alive until it succeeds and sends READY=1. Without a watchdog it then returns.
// Otherwise it checks three times per watchdog timeout until ctx ends, and sends WATCHDOG=1 after
// each success. A check that ignores its context delays the next one.
func (s *Service) Serving(ctx context.Context, alive func(context.Context) error) {
	if s == nil {
		return
	}

	every := retryInterval
	if s.watchdog > 0 {
		every = min(every, s.watchdog/3)
	}

	for !s.check(ctx, max(every, retryInterval), alive) {
		if delay.Sleep(ctx, every) != nil {
			return
		}
	}

	s.send(daemon.SdNotifyReady, "STATUS=serving", daemon.SdNotifyWatchdog)
	if s.watchdog == 0 {
		return
	}

	every = s.watchdog / 3
	for delay.Sleep(ctx, every) == nil {
		if s.check(ctx, every, alive) {
			s.send(daemon.SdNotifyWatchdog)
		}
	}
}

func (s *Service) check(ctx context.Context, within time.Duration, alive func(context.Context) error) bool {
	bounded, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	err := alive(bounded)
	if err != nil && ctx.Err() == nil {
		s.log.Warn("the liveness check failed; the service manager is not notified", "error", err)
	}

	return err == nil && ctx.Err() == nil
}

// Stopping reports that the node is shutting down and will finish within the given time.
func (s *Service) Stopping(within time.Duration) {
	if s != nil {
		s.send(daemon.SdNotifyStopping, "STATUS=stopping", extend(within), daemon.SdNotifyWatchdog)
	}
}

func extend(by time.Duration) string {
	return fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", by.Microseconds())
}

// send sends one datagram. A failure is only logged.
func (s *Service) send(lines ...string) {
	if err := s.notify(strings.Join(lines, "\n")); err != nil {
		s.log.Warn("the service manager could not be notified", "what", lines[0], "error", err)
	}
}

// notify waits at most writeTimeout for daemon.SdNotify, which has no deadline. A call that is still
// blocked keeps the token, so datagrams stay in order and blocked goroutines do not accumulate.
func (s *Service) notify(state string) error {
	timeout := time.After(writeTimeout)
	select {
	case s.sending <- struct{}{}:
	case <-timeout:
		return errBlocked
	}

	result := make(chan error, 1)
	go func() {
		_, err := daemon.SdNotify(false, state)
		<-s.sending
		result <- err
	}()

	select {
	case err := <-result:
		return err
	case <-timeout:
		return errBlocked
	}
}
