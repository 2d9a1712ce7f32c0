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
	province trust.Province
}

func (s logStore) metadataKey(index uint64) []byte { return store.LeafMetadataKey(s.province, index) }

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

func newLeafMetadata(s *statuslog.SignedBatch, position uint64, verified bool) leafMetadata {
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

// EncodeLeafMetadata returns the value of a leaf's store.LeafMetadataKey.
func EncodeLeafMetadata(s *statuslog.SignedBatch, position uint64, verified bool) []byte {
	return encode(newLeafMetadata(s, position, verified))
}

func (m *leafMetadata) toLeafMeta() statuslog.LeafMeta {
	return statuslog.LeafMeta{
		Position:  m.Position,
		Province:  m.Province,
		Authority: m.Authority,
		Number:    m.Number,
		KeyID:     m.KeyID,
		Operator:  m.Operator,
	}
}

func parseLeaf(raw []byte) (statuslog.Leaf, *statuslog.SignedBatch, error) {
	leaf, err := statuslog.ReadLeaf(raw)
	if err != nil {
		return leaf, nil, err
	}

	s, err := statuslog.ReadBatch(leaf.RawBatch)
	return leaf, s, err
}

// loadLeaf returns the leaf at index, which must exist.
func (s logStore) loadLeaf(r store.Reader, index uint64) (statuslog.Leaf, error) {
	raw, err := RawLeaf(r, s.province, index)
	if err != nil {
		return statuslog.Leaf{}, err
	}

	leaf, err := statuslog.ReadLeaf(raw)
	return leaf, asFatal(err)
}

// loadBatch returns the leaf at index and its parsed batch.
func (s logStore) loadBatch(r store.Reader, index uint64) (statuslog.Leaf, *statuslog.SignedBatch, error) {
	leaf, err := s.loadLeaf(r, index)
	if err != nil {
		return leaf, nil, err
	}

	signedBatch, err := statuslog.ReadBatch(leaf.RawBatch)
	return leaf, signedBatch, asFatal(err)
}

// loadPrefix returns the tree and the end of the first size leaves. It costs a few lookups, however
// long the log is.
func (s logStore) loadPrefix(r store.Reader, size uint64) (*statuslog.Tree, logEnd, error) {
	tree, err := s.loadTree(r, size)
	if err != nil {
		return tree, logEnd{}, err
	}

	if size == 0 {
		return tree, logEnd{}, nil // there is no last leaf
	}

	lastLeaf, err := s.loadLeaf(r, size-1)
	return tree, endAfter(lastLeaf), err
}

// eachMetadata calls f with the metadata at [from, to), all of which must exist.
func (s logStore) eachMetadata(r store.Reader, from, to uint64, f func(index uint64, k *leafMetadata) error) error {
	if from == to {
		return nil
	}

	index := from
	err := scanRecords(r, s.metadataKey(from), s.metadataKey(to), func(_ []byte, k *leafMetadata) error {
		index++
		return f(index-1, k)
	})
	if err != nil {
		return err
	}

	if index != to {
		return fmt.Errorf("the leaf metadata of %s in the database ends at index %d, expected %d", s.province, index, to)
	}

	return nil
}

// maxScanGap is the distance up to which scanning to a leaf is cheaper than searching for it.
const maxScanGap = 64

// eachMetadataAt calls f with the metadata at ascending positions, all of which must be among the
// first size leaves.
func (s logStore) eachMetadataAt(
	r store.Reader,
	positions []uint64,
	size uint64,
	f func(index uint64, k *leafMetadata) error,
) error {
	for len(positions) > 0 {
		from, firstLeaf, err := s.findByPosition(r, positions[0], 0, size)
		if err != nil {
			return err
		}

		if firstLeaf == nil {
			return fmt.Errorf("the log of %s has no leaf at position %d", s.province, positions[0])
		}

		lastInRun := 0
		for lastInRun+1 < len(positions) && positions[lastInRun+1]-positions[lastInRun] <= maxScanGap {
			lastInRun++
		}

		to := min(size, from+positions[lastInRun]-positions[0]+1)
		err = s.eachMetadata(r, from, to, func(index uint64, metadata *leafMetadata) error {
			if len(positions) == 0 || metadata.Position != positions[0] {
				return nil
			}

			positions = positions[1:]
			return f(index, metadata)
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// findByPosition returns the index and metadata of the leaf at the given position. The metadata is
// nil if there is no such leaf. The search covers the indexes from low to position, because
// positions rise with the index and are never below it.
func (s logStore) findByPosition(r store.Reader, position, low, size uint64) (uint64, *leafMetadata, error) {
	for high := min(position+1, size); low < high; {
		index := low + (high-low)/2
		var metadata leafMetadata
		switch found, err := loadOptional(r, s.metadataKey(index), &metadata); {
		case err != nil:
			return 0, nil, err
		case !found || metadata.Position > position:
			high = index
		case metadata.Position < position:
			low = index + 1
		default:
			return index, &metadata, nil
		}
	}

	return 0, nil, nil
}

// unknownSize is the size argument for a log whose size is unknown.
const unknownSize = 1<<64 - 1

// findReceipt returns the receipt of the batch with the given digest, and whether the log contains
// that batch.
func (s logStore) findReceipt(r store.Reader, digest trust.Digest) (Receipt, bool, error) {
	position, found, err := BatchPosition(r, s.province, digest)
	if err != nil {
		return Receipt{}, false, err
	}

	if !found {
		return Receipt{}, false, nil
	}

	index, metadata, err := s.findByPosition(r, position, 0, unknownSize)
	if err != nil {
		return Receipt{}, false, err
	}

	if metadata == nil {
		return Receipt{}, false, nil
	}

	leaf, signedBatch, err := s.loadBatch(r, index)
	if err != nil {
		return Receipt{}, false, err
	}

	return newReceipt(index, leaf, signedBatch), true, nil
}

// dropLeaf deletes a leaf with its metadata, batch key and events, and returns the number of keys.
// It does not delete tree nodes.
func (s logStore) dropLeaf(b *store.Batch, index uint64) (keyCount int, err error) {
	leaf, signedBatch, err := s.loadBatch(b, index)
	if err != nil {
		return 0, err
	}

	b.Delete(s.metadataKey(index))
	b.Delete(store.BatchPositionKey(s.province, signedBatch.Digest))
	for n := range leafPartCount(signedBatch) {
		b.Delete(store.LeafPartKey(s.province, leaf.Position, uint8(n)))
	}

	eachEventKey(s.province, leaf.Position, signedBatch, func(_ int, key []byte) { b.Delete(key) })
	return 3 + len(signedBatch.Events), nil
}

// checkLeavesMatch checks that rawLeaves equal the stored leaves starting at the given index. Two
// nodes of a cluster may fetch the same leaves.
func (s logStore) checkLeavesMatch(r store.Reader, from uint64, rawLeaves [][]byte) error {
	for i, raw := range rawLeaves {
		storedLeaf, err := RawLeaf(r, s.province, from+uint64(i))
		if err != nil {
			return err
		}

		if !bytes.Equal(storedLeaf, raw) {
			return trust.Refuse(trust.RootMismatch, "leaf %d of %s does not match the staged leaf",
				from+uint64(i), s.province)
		}
	}

	return nil
}

// EachLeafMeta calls f with the metadata of each leaf of p's log at the indexes [from, to), and
// with whether its signature was verified, until f returns an error. It does not read the leaves
// themselves.
func EachLeafMeta(
	r store.Reader,
	p *registry.Province,
	from, to uint64,
	f func(index uint64, m statuslog.LeafMeta, verified bool) error,
) error {
	return logStore{p.Code}.eachMetadata(r, from, to, func(index uint64, k *leafMetadata) error {
		return f(index, k.toLeafMeta(), k.Verified)
	})
}

// LeafAtPosition returns the leaf at the given position in p's log, and its index. The leaf is nil
// if the log has no such position.
func LeafAtPosition(r store.Reader, p *registry.Province, position uint64) (index uint64, _ *statuslog.Leaf, _ error) {
	s := logStore{p.Code}
	index, metadata, err := s.findByPosition(r, position, 0, p.Log.Size)
	if err != nil {
		return 0, nil, err
	}

	if metadata == nil {
		return 0, nil, nil
	}

	leaf, err := s.loadLeaf(r, index)
	return index, &leaf, err
}
