package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// This file migrates legacy lists: the form in which cluster version 1 keeps a trust list. Such a list
// is one value in the form of list.Compress, and stays in memory while it is in force. Once
// VersionListBlocks is in force, no legacy list is added, and the leader converts the existing ones
// (accept.Verifier.RunMigration).
//
// Data directories, Raft logs and backups of cluster version 1 must open in every release, so the
// state machine keeps applying commands that carry a legacy list.

// isLegacyList reports whether raw, a list as a command carries it, is not an encoded manifest.
func isLegacyList(raw []byte) bool {
	const majorTypeMap = 5
	return len(raw) == 0 || raw[0]>>5 != majorTypeMap
}

// checkListForm returns errStale if the command's list has the form of a different cluster version.
// A log may have such a command if the version was raised while the leader was evaluating the list.
func checkListForm[C listCommand](m *Machine, _ store.Reader, c C) error {
	raw := c.carriedList()
	if raw != nil && isLegacyList(raw) != (m.clusterVersion < VersionListBlocks) {
		return errStale
	}

	return nil
}

// A listCommand may carry a trust list.
type listCommand interface{ carriedList() []byte }

func (c *PublishTrustList) carriedList() []byte { return c.Raw }
func (c *AcceptUpdate) carriedList() []byte     { return c.List }

// ConvertTrustList replaces a legacy list with a manifest of the same list, whose blocks are stored.
// If the list already has a manifest, that one stays.
type ConvertTrustList struct {
	_          struct{} `cbor:",toarray"`
	Province   trust.Province
	ListDigest trust.Digest
	Manifest   []byte // see EncodeManifest
}

func (m *Machine) convertTrustList(b *store.Batch, cmd *ConvertTrustList) error {
	// Unlike a deleted key, a deleted range can be skipped without reading the large value.
	key := store.LegacyListKey(cmd.Province, cmd.ListDigest)
	b.DeleteRange(key, append(slices.Clone(key), 0))

	storedManifest, err := b.Load(store.ListManifestKey(cmd.Province, cmd.ListDigest))
	if err != nil {
		return err
	}

	if storedManifest != nil {
		return nil // it may have newer signatures; see replaceEnvelope
	}

	source, err := putManifest(b, cmd.Province, cmd.ListDigest, cmd.Manifest)
	if err != nil {
		return err
	}

	p := m.provinces[cmd.Province]
	if p != nil && p.list != nil && p.list.Digest == cmd.ListDigest { // free the copies in memory
		p.list = newStoredList(source, p.list.facts, m.nationalChain.list.Roots)
		p.dirty = true
	}

	return nil
}

func putLegacyList(b *store.Batch, province trust.Province, digest trust.Digest, raw []byte) (list.Source, error) {
	b.Set(store.LegacyListKey(province, digest), raw)
	return newLegacySource(raw), nil
}

func loadLegacyList(r store.Reader, province trust.Province, digest trust.Digest) ([]byte, error) {
	return r.Load(store.LegacyListKey(province, digest))
}

func loadLegacyListSource(r store.Reader, province trust.Province, digest trust.Digest) (*list.Source, error) {
	compressed, err := loadLegacyList(r, province, digest)
	if compressed == nil {
		return nil, err
	}

	return new(newLegacySource(compressed)), nil
}

func newLegacySource(compressed []byte) list.Source {
	return list.Source{Read: func() ([]byte, error) { return compressed, nil }}
}

// A LegacyList is a trust list that is stored in the form of cluster version 1.
type LegacyList struct {
	Province   trust.Province
	Digest     trust.Digest
	Compressed []byte // see list.Compress
}

// LoadLegacyList returns a legacy list, or nil if that list is not stored in the legacy form.
func LoadLegacyList(r store.Reader, province trust.Province, digest trust.Digest) (*LegacyList, error) {
	compressed, err := loadLegacyList(r, province, digest)
	if compressed == nil {
		return nil, err
	}

	return &LegacyList{Province: province, Digest: digest, Compressed: compressed}, nil
}

// NextLegacyList returns the legacy list that follows prev in the order of provinces and digests,
// or nil if there is none. If prev is nil, it returns the first.
func NextLegacyList(r store.Reader, prev *LegacyList) (*LegacyList, error) {
	lower, _ := store.AllLegacyListsRange()
	if prev != nil {
		lower = append(store.LegacyListKey(prev.Province, prev.Digest), 0)
	}

	return firstLegacyListFrom(r, lower)
}

func firstLegacyListFrom(r store.Reader, lower []byte) (first *LegacyList, _ error) {
	errFound := errors.New("found")
	_, upper := store.AllLegacyListsRange()
	err := r.Scan(lower, upper, func(key, value []byte) error {
		first = &LegacyList{store.ProvinceOf(key), store.ListDigestOf(key), bytes.Clone(value)}
		return errFound
	})
	if err != nil && !errors.Is(err, errFound) {
		return nil, fmt.Errorf("reading the unconverted trust lists: %w", err)
	}

	return first, nil
}

// CountUnconvertedProvinces returns the number of provinces that have a legacy list. It reads one
// list of each.
func CountUnconvertedProvinces(r store.Reader) (count int, _ error) {
	lower, _ := store.AllLegacyListsRange()
	for {
		legacyList, err := firstLegacyListFrom(r, lower)
		if legacyList == nil {
			return count, err
		}

		count++
		_, lower = store.LegacyListRange(legacyList.Province)
	}
}

// ConversionSpace returns the free disk space in bytes that a node or mirror needs to convert its
// legacy lists, or 0 if no list in force needs converting.
//
// The lists in force are written once more to the Raft log, to Pebble's log and to its tables, and
// blocks are somewhat larger than a list that is compressed as a whole. Earlier lists share most of
// those blocks, and add only their manifests and changes. The old form is freed at the end.
func ConversionSpace(tx *ReadTx) (uint64, error) {
	const (
		copies        = 4
		historyShare  = 20 // a manifest takes about a fiftieth of a legacy list
		headroomBytes = 64 << 20
	)

	var listBytes uint64
	for code, p := range tx.View.Provinces {
		if p.List == nil {
			continue
		}

		compressed, err := loadLegacyList(tx.StoreReader(), code, p.List.Digest)
		if err != nil {
			return 0, err
		}

		listBytes += uint64(len(compressed))
	}

	if listBytes == 0 {
		return 0, nil
	}

	db, err := tx.StoreView()
	if err != nil {
		return 0, err
	}

	historyBytes, err := db.FileBytes(store.AllLegacyListsRange())
	if err != nil {
		return 0, err
	}

	return copies*listBytes + historyBytes/historyShare + headroomBytes, nil
}
