package leader

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

// updateGap is the shortest interval between two groups of foreign heads. With 34 busy provinces a
// head arrives every few milliseconds, and each one alone would cost an fsync on every node, a
// write to the state and a new view.
const updateGap = 100 * time.Millisecond

// maxUpdateGap bounds the interval on a busy node.
const maxUpdateGap = 500 * time.Millisecond

// An updateBatcher releases foreign heads in groups, which Raft writes with one fsync and applies
// in one batch. The first head after a pause passes immediately. If an acceptance takes longer than
// updateGap, the next group collects heads for as long. The zero value is ready to use.
type updateBatcher struct {
	mu      sync.Mutex
	release time.Time     // of the latest group, which may still be waiting
	took    time.Duration // the latest acceptance
}

// accepted records the end of an acceptance that began at start.
func (b *updateBatcher) accepted(start time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.took = time.Since(start)
}

func (b *updateBatcher) wait(ctx context.Context) error {
	b.mu.Lock()
	now := time.Now()
	gap := min(max(b.took, updateGap), maxUpdateGap)
	if since := now.Sub(b.release); since >= gap {
		b.release = now
	} else if since >= 0 {
		b.release = b.release.Add(gap)
	}

	delay := b.release.Sub(now)
	b.mu.Unlock()
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: waiting to accept a group of heads: %v", state.ErrBusy, ctx.Err())
	}
}
