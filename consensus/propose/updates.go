package propose

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
)

// UpdateGap is the shortest interval between two groups of foreign heads. With 34 busy provinces a head arrives every few milliseconds,
// and each one alone would cost an fsync on every node, a write to the state and a new view.
const UpdateGap = 100 * time.Millisecond

// An updateBatcher releases foreign heads in groups, which Raft writes with one fsync and applies in one batch. The first head after
// a pause passes immediately. The zero value is ready to use.
type updateBatcher struct {
	mu      sync.Mutex
	release time.Time // of the latest group, which may still be waiting
}

func (b *updateBatcher) wait(ctx context.Context) error {
	b.mu.Lock()
	now := time.Now()
	if since := now.Sub(b.release); since >= UpdateGap {
		b.release = now
	} else if since >= 0 {
		b.release = b.release.Add(UpdateGap)
	}
	delay := b.release.Sub(now)
	b.mu.Unlock()
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: waiting to adopt a group of heads: %v", state.ErrBusy, ctx.Err())
	}
}
