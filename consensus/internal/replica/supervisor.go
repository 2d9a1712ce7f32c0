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
	replica                          *Replica
	untilClosedCtx, runningCtx       context.Context // see ContextUntilClosed and Context
	cancelUntilClosed, cancelRunning context.CancelFunc
	exitOnce                         sync.Once
	isExitDisabled                   atomic.Bool

	mu         sync.Mutex
	failureErr error         // set once
	stopCh     chan struct{} // closed when failureErr is set

	tasksMu sync.RWMutex // orders BeginTask and Drain
	tasks   sync.WaitGroup
}

// newSupervisor returns the Supervisor of a running node.
func newSupervisor(replica *Replica) *Supervisor {
	s := &Supervisor{replica: replica, stopCh: make(chan struct{})}
	s.untilClosedCtx, s.cancelUntilClosed = context.WithCancel(context.Background())
	s.runningCtx, s.cancelRunning = context.WithCancel(s.untilClosedCtx)
	return s
}

// Context returns a context that is canceled by Drain or fail.
func (s *Supervisor) Context() context.Context { return s.runningCtx }

// ContextUntilClosed returns a context that is canceled by Drain only.
func (s *Supervisor) ContextUntilClosed() context.Context { return s.untilClosedCtx }

// stopNotify returns a channel that fail closes.
func (s *Supervisor) stopNotify() <-chan struct{} { return s.stopCh }

// CheckRunning returns state.ErrClosed after Drain, state.ErrStopped after fail, and nil otherwise.
func (s *Supervisor) CheckRunning() error {
	switch {
	case s.runningCtx.Err() == nil:
		return nil
	case s.untilClosedCtx.Err() != nil:
		return state.ErrClosed
	}

	return state.ErrStopped
}

// Sleep waits for d. It returns false early if ctx is done or the node is no longer running.
func (s *Supervisor) Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-s.runningCtx.Done():
	}

	return false
}

// BeginTask registers a task that Drain waits for until done is called. It returns state.ErrClosed
// once Drain has begun.
func (s *Supervisor) BeginTask() (done func(), err error) {
	s.tasksMu.RLock()
	defer s.tasksMu.RUnlock()

	if s.untilClosedCtx.Err() != nil {
		return nil, state.ErrClosed
	}

	s.tasks.Add(1)
	return s.tasks.Done, nil
}

// Go runs f as a task in a new goroutine, unless Drain has begun. If f returns an error, the node
// stops.
func (s *Supervisor) Go(f func() error) {
	done, err := s.BeginTask()
	if err != nil {
		return
	}

	go func() {
		defer done()
		if err := f(); err != nil {
			s.fail(err)
		}
	}()
}

// Drain rejects new tasks and waits for the running ones. It must precede the shutdown of Raft,
// which never completes queued futures. A running Raft completes them at the latest when it loses
// its quorum. The timeout covers a stalled state machine.
func (s *Supervisor) Drain(timeout time.Duration) {
	s.tasksMu.Lock()
	s.cancelUntilClosed()
	s.tasksMu.Unlock()
	s.replica.publisher.Stop(state.ErrClosed)
	select {
	case <-waitChan(&s.tasks):
	case <-time.After(timeout):
		s.replica.cfg.Logger.Warn("shutting down Raft with requests still pending")
	case <-s.stopCh:
	}
}

func waitChan(wg *sync.WaitGroup) <-chan struct{} {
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

	if s.failureErr != nil {
		return
	}

	s.failureErr = err
	s.cancelRunning()
	close(s.stopCh)
	s.replica.publisher.Stop(state.ErrStopped)
	if errors.Is(err, state.ErrUnknownCommand) {
		s.replica.cfg.Logger.Error("stopping the node: the cluster applied a command that this node does not recognise; install the version that the other nodes run",
			"error", err)
		return
	}

	s.replica.cfg.Logger.Error("stopping the node", "error", err)
}

// Failure returns the error given to fail, or nil.
func (s *Supervisor) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failureErr
}

// ExitOnDiskFailure stops the node and exits the process, because only a restart shows which writes
// reached the disk. All acknowledged writes are durable. A leader steps down first: its heartbeats
// prevent an election for as long as the process lives.
func (s *Supervisor) ExitOnDiskFailure(err error) { s.exit(err, s.replica.StepDown) }

// exitOnLogFailure is ExitOnDiskFailure for Raft's main goroutine, which cannot transfer leadership
// while it is blocked in this call.
func (s *Supervisor) exitOnLogFailure(err error) { s.exit(err, func() {}) }

// ExitIfDiskError calls ExitOnDiskFailure if err reports a full disk or a corrupt file. It returns
// err.
func (s *Supervisor) ExitIfDiskError(err error) error {
	if err != nil && (disk.IsFull(err) || disk.IsCorrupt(err)) {
		s.ExitOnDiskFailure(err)
	}

	return err
}

// disableExit keeps later disk failures from exiting the process. Call it when Raft has shut down
// and nothing can be acknowledged.
func (s *Supervisor) disableExit() { s.isExitDisabled.Store(true) }

// exit stops the node and exits the process. It takes at most two election timeouts, even if
// stepping down or logging hangs too.
func (s *Supervisor) exit(err error, stepDown func()) {
	if s.isExitDisabled.Load() {
		return
	}

	stopErr := newDiskStopError(err)
	s.exitOnce.Do(func() {
		var wg sync.WaitGroup
		wg.Go(stepDown)
		wg.Go(func() { s.fail(stopErr) })
		select {
		case <-waitChan(&wg):
		case <-time.After(2 * s.replica.cfg.ElectionTimeout):
		}

		s.replica.cfg.Exit(stopErr.Code)
	})
}
