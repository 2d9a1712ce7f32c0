package accept

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/state"
)

// A taskGroup runs the writes that evaluate lists. An evaluation can take longer than any caller
// waits, and if it ended with its caller, every retry would start from the beginning. So a task
// ends early only when the group is closed. A taskGroup is safe for concurrent use.
type taskGroup struct {
	ctx    context.Context // canceled with state.ErrClosed
	cancel context.CancelCauseFunc

	mu    sync.Mutex // orders start and close
	tasks sync.WaitGroup
}

func newTaskGroup() *taskGroup {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &taskGroup{ctx: ctx, cancel: cancel}
}

// run runs task and waits for its result. If callerCtx is done first, run returns
// state.ErrUnknownOutcome, and the task continues.
//
// The caller must hold a lock that keeps other requests from starting the same work. That lock
// passes to the task: run calls unlock once the task has ended, or if it cannot start.
func (g *taskGroup) run(
	callerCtx context.Context,
	unlock func(),
	task func(context.Context) (state.Reply, error),
) (state.Reply, error) {
	var reply state.Reply
	taskErr := state.ErrUnknownOutcome // a disk failure ends the goroutine before task returns
	done := make(chan struct{})
	err := g.start(func() {
		defer close(done)
		defer unlock()

		reply, taskErr = task(g.ctx)
	})
	if err != nil {
		unlock()
		return state.Reply{}, err
	}

	select {
	case <-done:
	case <-callerCtx.Done():
		return state.Reply{}, fmt.Errorf("%w: the list is still being processed: %w",
			state.ErrUnknownOutcome, callerCtx.Err())
	}

	if errors.Is(taskErr, state.ErrBusy) && g.ctx.Err() != nil {
		return reply, state.ErrClosed // a forwarding node then tries the next leader
	}

	return reply, taskErr
}

func (g *taskGroup) start(f func()) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := context.Cause(g.ctx); err != nil {
		return err
	}

	g.tasks.Go(f)
	return nil
}

// close interrupts the tasks and waits for them.
func (g *taskGroup) close() {
	g.mu.Lock()
	g.cancel(state.ErrClosed)
	g.mu.Unlock()
	g.tasks.Wait()
}

// acquire waits for a semaphore. If ctx is done first, it returns state.ErrBusy with busyReason.
func acquire(ctx context.Context, sem chan struct{}, busyReason string) (release func(), err error) {
	select {
	case sem <- struct{}{}:
		return func() { <-sem }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %s: %v", state.ErrBusy, busyReason, ctx.Err())
	}
}
