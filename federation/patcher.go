package federation

import (
	"context"
	"encoding/base64"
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
	compressedTarget, err := p.store.CompressedList(req.Province, req.Digest)
	if err != nil {
		return madePatch{}, err
	}

	if len(compressedTarget) == 0 {
		return madePatch{}, nil
	}

	compressedBase, err := p.store.CompressedList(req.Province, req.Base)
	if err != nil {
		return madePatch{}, err
	}

	// Other requests may share the result, so the wait must not end with one requester's context. It
	// is short, because those who hold the memory do no I/O.
	listBytes := min(int64(list.SizeOf(compressedTarget)+list.SizeOf(compressedBase)), maxPatchingBytes)
	if err := p.memory.Acquire(context.Background(), listBytes); err != nil {
		return madePatch{}, err
	}

	defer p.memory.Release(listBytes)

	target, err := decompressList(compressedTarget)
	if err != nil {
		return madePatch{}, err
	}

	base, err := decompressList(compressedBase)
	if err != nil {
		return madePatch{}, err
	}

	payloadBytes := max(len(target.Payload), len(base.Payload))
	raw, err := listpatch.Make(base.Payload, target)
	return madePatch{raw: raw, listBytes: base64.StdEncoding.EncodedLen(payloadBytes)}, err
}
