package state

import (
	"bytes"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Log describes the extent of a province's log in the database.
type Log struct {
	Epoch      uint64 // another epoch may have other leaves at the same indexes
	Tree       *statuslog.Tree
	Staged     *statuslog.Tree // Tree plus the staged leaves; nil: none are staged
	StagedList trust.Digest    // the trust list under which they were verified; zero: several

	db logStore
}

// LogOf returns a province's log. For an unknown province the log is empty and ok is false.
func LogOf(v store.Reader, p trust.Province) (l Log, ok bool, err error) {
	var r record
	if found, err := loadOptional(v, store.ProvinceKey(p), &r); err != nil || !found {
		return Log{Tree: statuslog.NewTree()}, false, fault(err)
	}

	l = Log{Epoch: r.Epoch, StagedList: r.StagedList, db: logStore{p}}
	l.Tree, l.Staged, err = r.trees()
	return l, err == nil, fault(err)
}

// At returns the tree of the first size leaves, which may include staged ones. The leaves must be
// stored.
func (l Log) At(v store.Reader, size uint64) (*statuslog.Tree, error) { return l.db.tree(v, size) }

// CheckStored compares a stored leaf with the metadata and the events derived from it. It returns the
// batch and whether the metadata records a verified signature. It does not verify the signature.
func CheckStored(v store.Reader, p trust.Province, index uint64, raw []byte) (*statuslog.SignedBatch, bool, error) {
	leaf, s, err := readLeaf(raw)
	if err != nil {
		return nil, false, fault(err)
	}

	if leaf.Position < index {
		return nil, false, fmt.Errorf("the leaf says position %d, want at least %d", leaf.Position, index)
	}

	var k leafMetadata
	if err := loadInto(v, store.LeafMetadataKey(p, index), &k); err != nil {
		return nil, false, fmt.Errorf("reading its metadata: %w", err)
	}

	if k != metadataOf(s, leaf.Position, k.Verified) {
		return nil, false, fmt.Errorf("its metadata says batch %d of %s, the leaf has %d of %s",
			k.Number, k.Authority, s.Number, s.Authority)
	}

	check := func(what string, n int, key, want []byte) {
		same := false
		if err == nil {
			err = v.Peek(key, func(held []byte) error {
				same = bytes.Equal(held, want)
				return nil
			})
		}

		if err == nil && !same {
			err = fmt.Errorf("%s %d is stored differently from the leaf", what, n)
		}
	}

	StoreLeaf(p, leaf, raw, s, func(key, value []byte) { check("part", int(key[len(key)-1]), key, value) })
	eventKeys(p, leaf.Position, s, func(i int, key []byte) { check("event", i, key, nil) })
	return s, k.Verified, err
}

// CheckStoredNode compares a computed tree node with the stored one. It returns nil for levels that
// are not stored.
func CheckStoredNode(v store.Reader, p trust.Province, want statuslog.Node) error {
	if want.Level < minStoredLevel {
		return nil
	}

	got, err := logStore{p}.nodes(v)(want.Level, want.Index)
	if err == nil && got != want.Hash {
		err = fmt.Errorf("it is stored as %s, its leaves hash to %s", got.Short(), want.Hash.Short())
	}

	return err
}

// Proof returns the heads in a province's stored proofs of equivocation, from all epochs.
func Proof(v store.Reader, p trust.Province) ([]*head.Document, error) {
	proofs, err := proofsOf(v, p)
	if err != nil {
		return nil, err
	}

	var heads []*head.Document
	for _, e := range proofs {
		heads = append(heads, e.A, e.B)
	}

	return heads, nil
}
