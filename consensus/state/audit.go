package state

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A StoredLog describes the extent of a province's log in the database.
type StoredLog struct {
	Epoch      uint64 // a different epoch may have different leaves at the same indexes
	Tree       *statuslog.Tree
	StagedTree *statuslog.Tree // Tree plus the staged leaves, or nil if none are staged
	// StagedListDigest identifies the trust list under which the staged leaves were verified. It is
	// zero if there were several.
	StagedListDigest trust.Digest

	db logStore
}

// LoadLog returns a province's log. For an unknown province the log is empty and ok is false.
func LoadLog(v store.Reader, province trust.Province) (l StoredLog, ok bool, err error) {
	var r provinceRecord
	found, err := loadOptional(v, store.ProvinceKey(province), &r)
	if err != nil {
		return StoredLog{Tree: statuslog.NewTree()}, false, asFatal(err)
	}

	if !found {
		return StoredLog{Tree: statuslog.NewTree()}, false, nil
	}

	l = StoredLog{Epoch: r.Epoch, StagedListDigest: r.StagedList, db: logStore{province}}
	l.Tree, l.StagedTree, err = r.decodeTrees()
	if err != nil {
		return l, false, asFatal(err)
	}

	return l, true, nil
}

// TreeAt returns the tree of the first size leaves, which may include staged ones. The leaves must
// be stored.
func (l StoredLog) TreeAt(v store.Reader, size uint64) (*statuslog.Tree, error) {
	return l.db.loadTree(v, size)
}

// CheckStoredLeaf compares a stored leaf with the metadata and the events derived from it. It
// returns the batch and whether the metadata records a verified signature. It does not verify the
// signature.
func CheckStoredLeaf(
	r store.Reader,
	province trust.Province,
	index uint64,
	raw []byte,
) (*statuslog.SignedBatch, bool, error) {
	leaf, signedBatch, err := parseLeaf(raw)
	if err != nil {
		return nil, false, asFatal(err)
	}

	if leaf.Position < index {
		return nil, false, fmt.Errorf("leaf position is %d, must be at least %d", leaf.Position, index)
	}

	var metadata leafMetadata
	if err := loadRequired(r, store.LeafMetadataKey(province, index), &metadata); err != nil {
		return nil, false, fmt.Errorf("reading the leaf metadata: %w", err)
	}

	if metadata != newLeafMetadata(signedBatch, leaf.Position, metadata.Verified) {
		return nil, false, fmt.Errorf("metadata mismatch: the metadata names batch %d of %s, but the leaf contains batch %d of %s",
			metadata.Number, metadata.Authority, signedBatch.Number, signedBatch.Authority)
	}

	checkValue := func(label string, n int, key, want []byte) {
		if err != nil {
			return // keep the first error
		}

		matches := false
		err = r.WithValue(key, func(storedValue []byte) error {
			matches = bytes.Equal(storedValue, want)
			return nil
		})
		if err != nil {
			return
		}

		if !matches {
			err = fmt.Errorf("stored %s %d does not match the leaf", label, n)
		}
	}

	StoreLeaf(
		province,
		leaf,
		raw,
		signedBatch,
		func(key, value []byte) { checkValue("part", int(key[len(key)-1]), key, value) },
	)
	eachEventKey(province, leaf.Position, signedBatch, func(i int, key []byte) { checkValue("event", i, key, nil) })
	return signedBatch, metadata.Verified, err
}

// CheckStoredTreeNode compares a computed tree node with the stored one. It returns nil for levels
// that are not stored.
func CheckStoredTreeNode(v store.Reader, province trust.Province, want statuslog.Node) error {
	if want.Level < minStoredLevel {
		return nil
	}

	storedHash, err := logStore{province}.treeNodeReader(v)(want.Level, want.Index)
	if err != nil {
		return err
	}

	if storedHash != want.Hash {
		return fmt.Errorf("hash mismatch: the stored hash is %s, but the leaves hash to %s",
			storedHash.Short(), want.Hash.Short())
	}

	return nil
}

// EquivocationHeads returns the heads in a province's stored proofs of equivocation, from all
// epochs.
func EquivocationHeads(v store.Reader, province trust.Province) ([]*head.Document, error) {
	proofs, err := loadProofs(v, province)
	if err != nil {
		return nil, err
	}

	var heads []*head.Document
	for _, e := range proofs {
		heads = append(heads, e.A, e.B)
	}

	return heads, nil
}
