package leader

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

// minGroupInterval is the shortest interval between two groups of foreign heads. With 34 busy
// provinces a head arrives every few milliseconds, and each one alone would cost an fsync on every
// node, a write to the state and a new view.
const minGroupInterval = 100 * time.Millisecond

// maxGroupInterval bounds the interval on a busy node.
const maxGroupInterval = 500 * time.Millisecond

// An updateBatcher releases foreign heads in groups, which Raft writes with one fsync and applies
// in one batch. The first head after a pause passes immediately. If accepting a head takes longer
// than minGroupInterval, the next group collects heads for that same duration. The zero value is
// ready to use.
type updateBatcher struct {
	mu                 sync.Mutex
	releaseAt          time.Time     // release time of the latest group, which may still be waiting
	lastAcceptDuration time.Duration // how long the latest head took to accept
}

// recordDuration records how long it has taken, since start, to accept a head.
func (b *updateBatcher) recordDuration(start time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastAcceptDuration = time.Since(start)
}

func (b *updateBatcher) waitForRelease(ctx context.Context) error {
	b.mu.Lock()
	now := time.Now()
	interval := min(max(b.lastAcceptDuration, minGroupInterval), maxGroupInterval)
	if elapsed := now.Sub(b.releaseAt); elapsed >= interval {
		b.releaseAt = now
	} else if elapsed >= 0 {
		b.releaseAt = b.releaseAt.Add(interval)
	}

	delay := b.releaseAt.Sub(now)
	b.mu.Unlock()
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: waiting to accept a group of heads: %v", state.ErrBusy, ctx.Err())
	}
}
