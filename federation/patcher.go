package federation

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A listPatcher makes the patches that peers request. It is safe for concurrent use.
//
// A patch takes several times the list's size in memory while it is made. After a publication all
// provinces ask for the same patch at once, so concurrent requests share the work. The result is
// not kept, because the list's signatures may be replaced. Different requests of one province take
// turns, so a hostile province can neither multiply that memory nor delay the others. Requests of
// different provinces wait only if their lists together exceed maxPatchingBytes.
type listPatcher struct {
	store   Store
	flights singleflight.Group
	turns   provinceTable[*semaphore.Weighted] // by requesting province
	memory  *semaphore.Weighted                // bytes of the lists that are being patched
}

// maxPatchingBytes allows two patches between lists of the maximum size.
const maxPatchingBytes = 4 * list.MaxBytes

func newListPatcher(store Store) *listPatcher {
	return &listPatcher{store: store, memory: semaphore.NewWeighted(maxPatchingBytes)}
}

// A madePatch is the result for one request.
type madePatch struct {
	raw       []byte // nil if the list is not stored
	listBytes int    // size of the list or of its base, whichever is larger
}

func (p *listPatcher) patchFor(
	ctx context.Context,
	requester trust.Province,
	req *wire.ListRequest,
) (madePatch, error) {
	turn := p.turnOf(requester)
	if err := turn.Acquire(ctx, 1); err != nil {
		return madePatch{}, err
	}

	defer turn.Release(1)

	key := fmt.Sprint(req.Province, req.Digest, req.Base)
	result, err, _ := p.flights.Do(key, func() (any, error) { return p.makePatch(req) })
	return result.(madePatch), err
}

func (p *listPatcher) turnOf(requester trust.Province) (turn *semaphore.Weighted) {
	p.turns.withValue(requester, func(s **semaphore.Weighted) {
		if *s == nil {
			*s = semaphore.NewWeighted(1)
		}

		turn = *s
	})

	return turn
}

func (p *listPatcher) makePatch(req *wire.ListRequest) (madePatch, error) {
	pair, err := listpatch.LoadPair(p.store, patchID(req))
	if err != nil {
		return madePatch{}, err
	}

	if pair.Target == nil {
		return madePatch{}, nil
	}

	// Other requests may share the result, so the wait must not end with one requester's context. It
	// is short, because those who hold the memory do no I/O.
	listBytes := min(int64(list.SizeOf(pair.Target)+list.SizeOf(pair.Base)), maxPatchingBytes)
	if err := p.memory.Acquire(context.Background(), listBytes); err != nil {
		return madePatch{}, err
	}

	defer p.memory.Release(listBytes)

	raw, err := pair.MakePatch()
	return madePatch{raw: raw, listBytes: max(list.SizeOf(pair.Target), list.SizeOf(pair.Base))}, err
}

func patchID(req *wire.ListRequest) listpatch.ID {
	return listpatch.ID{Province: req.Province, Base: req.Base, Target: req.Digest}
}
