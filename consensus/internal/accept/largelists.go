package accept

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// largeListBytes is the size above which a trust list is large: about 2,500 anchors. A smaller list
// fits into one entry of the Raft log.
const largeListBytes = 4 << 20

// awaitTurn waits until this node may parse a list of size bytes. The caller calls release once it no
// longer needs the parsed list.
//
// A large list takes seconds to evaluate and several times its size in memory, so only one is
// parsed at a time. Small lists and all other writes do not wait for it.
func (v *Verifier) awaitTurn(ctx context.Context, size int) (release func(), err error) {
	if size <= largeListBytes {
		return func() {}, nil
	}

	return acquire(ctx, v.largeListSem)
}

// acquire takes one of the semaphores for trust lists. It returns state.ErrBusy if ctx is done first.
func acquire(ctx context.Context, sem chan struct{}) (release func(), err error) {
	select {
	case sem <- struct{}{}:
		return func() { <-sem }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: another trust list is being evaluated: %v", state.ErrBusy, ctx.Err())
	}
}

// readList parses a compressed list in its turn. Unless it fails, the caller must call release.
func (v *Verifier) readList(ctx context.Context, compressed []byte) (_ *list.Document, release func(), err error) {
	if release, err = v.awaitTurn(ctx, list.SizeOf(compressed)); err != nil {
		return nil, nil, err
	}

	doc, err := list.ReadCompressed(compressed)
	if err != nil {
		release()
		return nil, nil, err
	}

	return doc, release, nil
}
