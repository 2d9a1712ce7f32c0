package listpatch

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/federation/zstdframe"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Store holds the trust lists that a node or a mirror has accepted. It must be safe for concurrent
// use.
type Store interface {
	// CompressedList returns a list in the form of list.Compress, or nil if it is not stored.
	CompressedList(province trust.Province, digest trust.Digest) ([]byte, error)
}

// An ID names a patch by the payload digests of two lists of a province.
type ID struct {
	Province trust.Province
	Base     trust.Digest // zero if the patch contains the whole list
	Target   trust.Digest
}

// A Pair holds the two lists of a patch in the form of list.Compress. A list that is not stored is
// nil.
type Pair struct{ Base, Target []byte }

// LoadPair reads the lists that id names. It does not read the base if the target is not stored.
func LoadPair(store Store, id ID) (Pair, error) {
	target, err := store.CompressedList(id.Province, id.Target)
	if err != nil {
		return Pair{}, err
	}

	if len(target) == 0 {
		return Pair{}, nil
	}

	base, err := store.CompressedList(id.Province, id.Base)
	return Pair{Base: base, Target: target}, err
}

// MakePatch is Make for the pair, which must have a target. It needs memory for both payloads.
func (p Pair) MakePatch() ([]byte, error) {
	target, err := decompressStored(p.Target)
	if err != nil {
		return nil, err
	}

	base, err := decompressStored(p.Base)
	if err != nil {
		return nil, err
	}

	return Make(base.Payload, target)
}

// largeBytes is the size of a list with about 2,500 anchors.
const largeBytes = 4 << 20

// An Applier applies patches to stored lists. To bound its memory, it applies one large patch at a
// time. It is safe for concurrent use.
type Applier struct {
	store    Store
	largeSem chan struct{}
}

// NewApplier returns an Applier that takes the bases from store.
func NewApplier(store Store) *Applier {
	return &Applier{store: store, largeSem: make(chan struct{}, 1)}
}

// Apply applies a patch, passes the resulting envelope to verify, and returns the list in the form of
// list.Compress. It returns the refusals of the function Apply, and errors from verify, the store
// and ctx.
func (a *Applier) Apply(ctx context.Context, id ID, patch []byte, verify func(*dsse.Envelope) error) ([]byte, error) {
	compressedBase, err := a.store.CompressedList(id.Province, id.Base)
	if err != nil {
		return nil, err
	}

	patchBytes, _ := zstdframe.DeclaredSize(patch, list.MaxBytes) // 0 for a header that Apply refuses
	if patchBytes > largeBytes || list.SizeOf(compressedBase) > largeBytes {
		select {
		case a.largeSem <- struct{}{}:
			defer func() { <-a.largeSem }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	base, err := decompressStored(compressedBase)
	if err != nil {
		return nil, err
	}

	envelope, err := Apply(base.Payload, patch, id.Target)
	if err != nil {
		return nil, err
	}

	if err := verify(envelope); err != nil {
		return nil, err
	}

	return list.Compress(envelope), nil
}

// decompressStored is list.Decompress, except that no data gives an envelope without a payload.
func decompressStored(compressed []byte) (*dsse.Envelope, error) {
	if len(compressed) == 0 {
		return new(dsse.Envelope), nil
	}

	envelope, err := list.Decompress(compressed)
	if err != nil { // not wrapped, because a refusal would blame a peer for the stored data
		return nil, fmt.Errorf("reading a stored trust list: %v", err)
	}

	return envelope, nil
}
