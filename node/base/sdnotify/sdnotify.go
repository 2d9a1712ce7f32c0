// Package sdnotify reports a node's state to systemd with the sd_notify(3) protocol, so that
// systemd knows when the node has started and can restart one that hangs.
//
// READY=1 and each periodic WATCHDOG=1 are sent only after a liveness check has succeeded. A plain
// timer would go on firing in a deadlocked process and keep it alive. Without a service manager the
// package does nothing. It does not support passing file descriptors or reloading.
package sdnotify

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
)

const (
	writeTimeout  = time.Second      // a manager that does not read must not block the node
	retryInterval = time.Second      // pause between checks until the first one passes
	startStep     = 10 * time.Second // how often the start timeout is extended
	startExtra    = 30 * time.Second // length of each extension; exceeds startStep, so one may be late
	startLimit    = 30 * time.Minute // after this the manager's own timeout applies
)

// A Service is the connection to the service manager. A nil Service does nothing. It is safe for
// concurrent use.
type Service struct {
	conn     *net.UnixConn
	watchdog time.Duration // the manager's watchdog timeout; 0 if disabled
	log      *slog.Logger
}

// Connect reads NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID from getenv. It returns nil, nil if
// there is no service manager. It ignores a watchdog for a process other than pid.
func Connect(getenv func(string) string, pid int, log *slog.Logger) (*Service, error) {
	socket := getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil, nil
	}

	if socket[0] != '/' && socket[0] != '@' {
		return nil, fmt.Errorf("reading NOTIFY_SOCKET: %.108q, want an absolute path or @ and an abstract name", socket)
	}

	watchdog, err := watchdogOf(getenv, pid)
	if err != nil {
		return nil, err
	}

	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("connecting to the service manager at NOTIFY_SOCKET: %w", err)
	}

	return &Service{conn: conn, watchdog: watchdog, log: log}, nil
}

func watchdogOf(getenv func(string) string, pid int) (time.Duration, error) {
	text := getenv("WATCHDOG_USEC")
	if text == "" {
		return 0, nil
	}

	if meant := getenv("WATCHDOG_PID"); meant != "" && meant != strconv.Itoa(pid) {
		return 0, nil
	}

	const most = int64(24 * time.Hour / time.Microsecond)
	usec, err := strconv.ParseInt(text, 10, 64)
	if err != nil || usec <= 0 || usec > most {
		return 0, fmt.Errorf("reading WATCHDOG_USEC: %.20q, want microseconds from 1 to %d", text, most)
	}

	return time.Duration(usec) * time.Microsecond, nil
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

	s.send("READY=1", "STATUS=serving", "WATCHDOG=1")
	if s.watchdog == 0 {
		return
	}

	every = s.watchdog / 3
	for delay.Sleep(ctx, every) == nil {
		if s.check(ctx, every, alive) {
			s.send("WATCHDOG=1")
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
		s.send("STOPPING=1", "STATUS=stopping", extend(within), "WATCHDOG=1")
	}
}

// Close closes the connection.
func (s *Service) Close() error {
	if s == nil {
		return nil
	}

	return s.conn.Close()
}

func extend(by time.Duration) string {
	return fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", by.Microseconds())
}

// send sends one datagram. A failure is only logged.
func (s *Service) send(lines ...string) {
	err := s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err == nil {
		_, err = s.conn.Write([]byte(strings.Join(lines, "\n")))
	}

	if err != nil {
		s.log.Warn("the service manager could not be notified", "what", lines[0], "error", err)
	}
}
