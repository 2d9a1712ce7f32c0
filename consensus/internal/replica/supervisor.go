package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// A Supervisor tracks whether a node is running, closed or stopped by a failure. It waits for the
// node's goroutines at shutdown and exits the process when the disk fails. It is safe for
// concurrent use.
type Supervisor struct {
	core                *Replica
	open, running       context.Context // see UntilClosed and Context
	endOpen, endRunning context.CancelFunc
	exiting             sync.Once
	disarmed            atomic.Bool

	mu      sync.Mutex
	failure error         // set once
	stopped chan struct{} // closed when failure is set

	entry sync.RWMutex // orders Enter and Drain
	tasks sync.WaitGroup
}

// newSupervisor returns the Supervisor of a running node.
func newSupervisor(core *Replica) *Supervisor {
	s := &Supervisor{core: core, stopped: make(chan struct{})}
	s.open, s.endOpen = context.WithCancel(context.Background())
	s.running, s.endRunning = context.WithCancel(s.open)
	return s
}

// Context returns a context that is canceled by Drain or fail.
func (s *Supervisor) Context() context.Context { return s.running }

// UntilClosed returns a context that is canceled by Drain only.
func (s *Supervisor) UntilClosed() context.Context { return s.open }

// whenStopped returns a channel that fail closes.
func (s *Supervisor) whenStopped() <-chan struct{} { return s.stopped }

// Usable returns state.ErrClosed after Drain, state.ErrStopped after fail, and nil otherwise.
func (s *Supervisor) Usable() error {
	switch {
	case s.running.Err() == nil:
		return nil
	case s.open.Err() != nil:
		return state.ErrClosed
	}

	return state.ErrStopped
}

// Sleep waits for d. It returns false early if ctx is done or the node is no longer usable.
func (s *Supervisor) Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-s.running.Done():
	}

	return false
}

// Enter registers a task that Drain waits for until leave is called. It returns state.ErrClosed
// once Drain has begun.
func (s *Supervisor) Enter() (leave func(), err error) {
	s.entry.RLock()
	defer s.entry.RUnlock()

	if s.open.Err() != nil {
		return nil, state.ErrClosed
	}

	s.tasks.Add(1)
	return s.tasks.Done, nil
}

// Go runs f as a task in a new goroutine, unless Drain has begun. If f returns an error, the node
// stops.
func (s *Supervisor) Go(f func() error) {
	if leave, err := s.Enter(); err == nil {
		go func() {
			defer leave()
			if err := f(); err != nil {
				s.fail(err)
			}
		}()
	}
}

// Drain rejects new tasks and waits for the running ones. It must precede the shutdown of Raft,
// which never completes queued futures. A running Raft completes them at the latest when it loses
// its quorum. The timeout covers a stalled state machine.
func (s *Supervisor) Drain(timeout time.Duration) {
	s.entry.Lock()
	s.endOpen()
	s.entry.Unlock()
	s.core.publisher.End(state.ErrClosed)
	select {
	case <-done(&s.tasks):
	case <-time.After(timeout):
		s.core.cfg.Logger.Warn("shutting down Raft with requests still pending")
	case <-s.stopped:
	}
}

func done(wg *sync.WaitGroup) <-chan struct{} {
	c := make(chan struct{})
	go func() {
		wg.Wait()
		close(c)
	}()

	return c
}

// fail stops the node: it no longer applies entries or acknowledges writes. Only the first call has
// an effect.
func (s *Supervisor) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.failure != nil {
		return
	}

	s.failure = err
	s.endRunning()
	close(s.stopped)
	s.core.publisher.End(state.ErrStopped)
	if errors.Is(err, state.ErrUnknown) {
		s.core.cfg.Logger.Error(
			"the node stops: it does not know a command that the cluster applied; install the version that the other nodes run",
			"error",
			err,
		)
		return
	}

	s.core.cfg.Logger.Error("the node stops", "error", err)
}

// Failure returns the error given to fail, or nil.
func (s *Supervisor) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// DiskFailed stops the node and exits the process, because only a restart shows which writes
// reached the disk. All acknowledged writes are durable. A leader steps down first: its heartbeats
// prevent an election for as long as the process lives.
func (s *Supervisor) DiskFailed(err error) { s.exit(err, s.core.StepDown) }

// logFailed is DiskFailed for Raft's main goroutine, which cannot transfer leadership while it is
// blocked in this call.
func (s *Supervisor) logFailed(err error) { s.exit(err, func() {}) }

// CheckDisk calls DiskFailed if err reports a full disk or a damaged file. It returns err.
func (s *Supervisor) CheckDisk(err error) error {
	if err != nil && (disk.IsFull(err) || disk.IsDamaged(err)) {
		s.DiskFailed(err)
	}

	return err
}

// disarm keeps later disk failures from exiting the process. Call it when Raft has shut down and
// nothing can be acknowledged.
func (s *Supervisor) disarm() { s.disarmed.Store(true) }

// exit takes at most two election timeouts, even if stepping down or logging hangs too.
func (s *Supervisor) exit(err error, stepDown func()) {
	if s.disarmed.Load() {
		return
	}

	stop := stopFor(err)
	s.exiting.Do(func() {
		var wg sync.WaitGroup
		wg.Go(stepDown)
		wg.Go(func() { s.fail(stop) })
		select {
		case <-done(&wg):
		case <-time.After(2 * s.core.cfg.ElectionTimeout):
		}

		s.core.cfg.Exit(stop.Code)
	})
}
