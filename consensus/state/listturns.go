package state

import (
	"context"
	"fmt"
	"sync"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// LargeListBytes is the size above which a trust list is large: about 2,500 anchors. A smaller list
// fits into one entry of the Raft log.
const LargeListBytes = 4 << 20

// ListTurns lets the parts of a node take turns in parsing large trust lists. Such a list takes
// seconds to process, and several times its size in memory. Small lists and all other work do not
// wait. The zero value is ready to use and safe for concurrent use.
type ListTurns struct {
	initOnce sync.Once
	sem      chan struct{} // full while a large list is being processed
}

// Await waits until the caller may parse a list whose list.SizeOf is size. The caller must call
// release once it no longer needs the parsed list. Await returns ErrBusy if ctx is done first. If t
// is nil, nobody waits.
func (t *ListTurns) Await(ctx context.Context, size int) (release func(), err error) {
	if t == nil || size <= LargeListBytes {
		return func() {}, nil
	}

	if size >= manyAnchorsThreshold*typicalAnchorBytes { // do not wait for tuneGC to see the list
		store.LowerGCPercent(manyAnchorsGCPercent)
	}

	t.initOnce.Do(func() { t.sem = make(chan struct{}, 1) })
	select {
	case t.sem <- struct{}{}:
		return func() { <-t.sem }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: another trust list is being evaluated: %v", ErrBusy, ctx.Err())
	}
}
