package state

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A logStore reads and writes the keys of a province's log. Staged leaves are stored like all others.
type logStore struct {
	code trust.Province
}

func (s logStore) metadataKey(index uint64) []byte { return store.LeafMetadataKey(s.code, index) }

// leafMetadata contains the data needed to count a leaf, so that a new trust list does not require
// parsing all leaves.
type leafMetadata struct {
	_         struct{} `cbor:",toarray"`
	Province  trust.Province
	Authority string
	Number    uint64
	KeyID     trust.KeyID
	Operator  bool
	Verified  bool   // the signature verifies under the key with this id
	Position  uint64 // at least the leaf's index, which is in the metadata's key
}

func metadataOf(s *statuslog.SignedBatch, position uint64, verified bool) leafMetadata {
	return leafMetadata{
		Province:  s.Province,
		Authority: s.Authority,
		Number:    s.Number,
		KeyID:     s.KeyID,
		Operator:  s.Operator,
		Verified:  verified,
		Position:  position,
	}
}

// StoredLeafMetadata returns the value of a leaf's store.LeafMetadataKey.
func StoredLeafMetadata(s *statuslog.SignedBatch, position uint64, verified bool) []byte {
	return encode(metadataOf(s, position, verified))
}

func (k *leafMetadata) meta() statuslog.LeafMeta {
	return statuslog.LeafMeta{
		Position:  k.Position,
		Province:  k.Province,
		Authority: k.Authority,
		Number:    k.Number,
		KeyID:     k.KeyID,
		Operator:  k.Operator,
	}
}

func readLeaf(raw []byte) (statuslog.Leaf, *statuslog.SignedBatch, error) {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return leaf, nil, err
	}

	s, err := statuslog.ReadBatch(leaf.RawBatch)
	return leaf, s, err
}

// leaf returns the leaf at index, which must exist.
func (s logStore) leaf(r store.Reader, index uint64) (statuslog.Leaf, error) {
	raw, err := Leaf(r, s.code, index)
	if err != nil {
		return statuslog.Leaf{}, err
	}

	leaf, err := statuslog.ReadLeaf(raw)
	return leaf, fault(err)
}

// batch returns the leaf at index and its parsed batch.
func (s logStore) batch(r store.Reader, index uint64) (statuslog.Leaf, *statuslog.SignedBatch, error) {
	leaf, err := s.leaf(r, index)
	if err != nil {
		return leaf, nil, err
	}

	signed, err := statuslog.ReadBatch(leaf.RawBatch)
	return leaf, signed, fault(err)
}

// prefix returns the tree and the end of the first size leaves. It costs a few look-ups, however
// long the log is.
func (s logStore) prefix(r store.Reader, size uint64) (*statuslog.Tree, logEnd, error) {
	tree, err := s.tree(r, size)
	if err != nil || size == 0 {
		return tree, logEnd{}, err
	}

	last, err := s.leaf(r, size-1)
	return tree, endAfter(last), err
}

// eachMetadata calls f with the metadata at [from, to), all of which must exist.
func (s logStore) eachMetadata(r store.Reader, from, to uint64, f func(index uint64, k *leafMetadata) error) error {
	if from == to {
		return nil
	}

	index := from
	err := scan(r, s.metadataKey(from), s.metadataKey(to), func(_ []byte, k *leafMetadata) error {
		index++
		return f(index-1, k)
	})
	if err == nil && index != to {
		err = fmt.Errorf("the database has leaf metadata of %s up to %d, want %d", s.code, index, to)
	}

	return err
}

// maxSkipped is the distance up to which scanning to a leaf is cheaper than searching for it.
const maxSkipped = 64

// eachMetadataAt calls f with the metadata at ascending positions, all of which must be among the
// first size leaves.
func (s logStore) eachMetadataAt(
	r store.Reader,
	positions []uint64,
	size uint64,
	f func(index uint64, k *leafMetadata) error,
) error {
	for len(positions) > 0 {
		from, first, err := s.find(r, positions[0], 0, size)
		if err != nil {
			return err
		}

		if first == nil {
			return fmt.Errorf("the log of %s has no leaf at position %d", s.code, positions[0])
		}

		last := 0
		for last+1 < len(positions) && positions[last+1]-positions[last] <= maxSkipped {
			last++
		}

		to := min(size, from+positions[last]-positions[0]+1)
		err = s.eachMetadata(r, from, to, func(index uint64, k *leafMetadata) error {
			if len(positions) == 0 || k.Position != positions[0] {
				return nil
			}

			positions = positions[1:]
			return f(index, k)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// find returns the index and metadata of the leaf with a position. The metadata is nil if there is
// no such leaf. The search covers the indexes from low to position, because positions rise with the
// index and are never below it.
func (s logStore) find(r store.Reader, position, low, size uint64) (uint64, *leafMetadata, error) {
	for high := min(position+1, size); low < high; {
		index := low + (high-low)/2
		var k leafMetadata
		switch found, err := loadOptional(r, s.metadataKey(index), &k); {
		case err != nil:
			return 0, nil, err
		case !found || k.Position > position:
			high = index
		case k.Position < position:
			low = index + 1
		default:
			return index, &k, nil
		}
	}

	return 0, nil, nil
}

// anySize is the size argument for a log whose size is unknown.
const anySize = 1<<64 - 1

// receipt returns the receipt of the batch with a digest, and whether the log contains that batch.
func (s logStore) receipt(r store.Reader, digest trust.Digest) (Receipt, bool, error) {
	position, found, err := PositionOf(r, s.code, digest)
	if err != nil || !found {
		return Receipt{}, false, err
	}

	index, k, err := s.find(r, position, 0, anySize)
	if err != nil || k == nil {
		return Receipt{}, false, err
	}

	leaf, signed, err := s.batch(r, index)
	if err != nil {
		return Receipt{}, false, err
	}

	return receipt(index, leaf, signed), true, nil
}

// dropLeaf deletes a leaf with its metadata, batch key and events, and returns the number of keys.
// It leaves the tree nodes.
func (s logStore) dropLeaf(b *store.Batch, index uint64) (keys int, err error) {
	leaf, signed, err := s.batch(b, index)
	if err != nil {
		return 0, err
	}

	b.Delete(s.metadataKey(index))
	b.Delete(store.BatchKey(s.code, signed.Digest))
	for n := range partsOf(signed) {
		b.Delete(store.PartKey(s.code, leaf.Position, uint8(n)))
	}

	eventKeys(s.code, leaf.Position, signed, func(_ int, key []byte) { b.Delete(key) })
	return 3 + len(signed.Events), nil
}

// checkSame checks that raws equal the stored leaves from an index on. Two nodes of a cluster may
// fetch the same leaves.
func (s logStore) checkSame(r store.Reader, from uint64, raws [][]byte) error {
	for i, raw := range raws {
		held, err := Leaf(r, s.code, from+uint64(i))
		if err != nil {
			return err
		}

		if !bytes.Equal(held, raw) {
			return trust.Refuse(trust.RootMismatch, "leaf %d of %s is not the one that is staged",
				from+uint64(i), s.code)
		}
	}

	return nil
}

// EachLeafMeta calls f with the metadata of each leaf of p's log at the indexes [from, to), and
// with whether its signature was verified, until f returns an error. It reads no leaf.
func EachLeafMeta(
	r store.Reader,
	p *registry.Province,
	from, to uint64,
	f func(index uint64, m statuslog.LeafMeta, verified bool) error,
) error {
	return logStore{p.Code}.eachMetadata(r, from, to, func(index uint64, k *leafMetadata) error {
		return f(index, k.meta(), k.Verified)
	})
}

// LeafAt returns the leaf with a position in p's log, and its index. The leaf is nil if the log has
// no such position.
func LeafAt(r store.Reader, p *registry.Province, position uint64) (index uint64, _ *statuslog.Leaf, _ error) {
	s := logStore{p.Code}
	index, k, err := s.find(r, position, 0, p.Log.Size)
	if err != nil || k == nil {
		return 0, nil, err
	}

	leaf, err := s.leaf(r, index)
	return index, &leaf, err
}
