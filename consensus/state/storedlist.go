package state

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// PutListBlocks stores blocks of a trust list ahead of the command that carries its manifest. They
// have no effect until then.
type PutListBlocks struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Blocks   []liststore.Block
}

func putListBlocks(_ *Machine, b *store.Batch, cmd *PutListBlocks) error {
	for _, block := range cmd.Blocks {
		b.Set(store.ListBlockKey(cmd.Province, block.Digest), block.Frame)
	}

	return nil
}

// EncodeManifest returns the form in which a command carries a trust list, from
// VersionListBlocks on.
func EncodeManifest(manifest *liststore.Manifest) []byte { return encode(manifest) }

func decodeManifest(raw []byte) (*liststore.Manifest, error) {
	manifest := new(liststore.Manifest)
	if err := decode(raw, manifest); err != nil {
		return nil, err
	}

	return manifest, manifest.Validate()
}

// storedList is a trust list in force, with its facts.
type storedList struct {
	*list.Indexed
	facts  *ListFacts
	source list.Source
}

func newStoredList(source list.Source, f *ListFacts, roots []*certs.Certificate) *storedList {
	return &storedList{list.NewIndexed(source, &f.Summary, &f.Findings, roots), f, source}
}

// putList writes a list and its facts. raw is the list as a command carries it.
func putList(b *store.Batch, raw []byte, f *ListFacts, roots []*certs.Certificate) (*storedList, error) {
	put := putManifest
	if isLegacyList(raw) {
		put = putLegacyList
	}

	source, err := put(b, f.Summary.Province, f.Summary.Digest, raw)
	if err != nil {
		return nil, err
	}

	l := newStoredList(source, f, roots)
	l.putFacts(b)
	return l, nil
}

// putManifest writes an encoded manifest, whose blocks must be stored, and returns the list's
// source. The source cannot be read until b is committed.
func putManifest(b *store.Batch, province trust.Province, digest trust.Digest, raw []byte) (list.Source, error) {
	manifest, err := decodeManifest(raw)
	if err != nil {
		return list.Source{}, fmt.Errorf("storing trust list %s of %s: %w", digest.Short(), province, err)
	}

	b.Set(store.ListManifestKey(province, digest), raw)
	return liststore.NewSource(b.Store(), province, manifest), nil
}

func (l *storedList) putFacts(b *store.Batch) { b.Set(store.ListFactsKey(l.Province), encode(l.facts)) }

// withFindings returns a copy of the list with new findings, which may be missing the index.
func (l *storedList) withFindings(f *list.Findings, roots []*certs.Certificate) *storedList {
	facts := *l.facts
	facts.Findings = f.WithIndexOf(&l.Findings)
	return newStoredList(l.source, &facts, roots)
}

// A storeReader is a view or a batch.
type storeReader interface {
	store.Reader
	Store() *store.Store
}

// loadListSource returns the source of a stored trust list, or nil if the list is not stored. It
// does not read the list's blocks.
func loadListSource(r storeReader, province trust.Province, digest trust.Digest) (*list.Source, error) {
	manifest, err := loadManifest(r, province, digest)
	if err != nil {
		return nil, err
	}

	if manifest == nil {
		return loadLegacyListSource(r, province, digest)
	}

	return new(liststore.NewSource(r.Store(), province, manifest)), nil
}

// loadManifest returns nil if the list has no manifest.
func loadManifest(r store.Reader, province trust.Province, digest trust.Digest) (*liststore.Manifest, error) {
	return loadDocument(r, store.ListManifestKey(province, digest), decodeManifest)
}

// CompressedList returns a trust list in a form that list.Decompress reads, or nil if it is not
// stored. All accepted lists are kept.
func CompressedList(r store.Reader, province trust.Province, digest trust.Digest) ([]byte, error) {
	compressed, err := loadCompressedList(r, province, digest)
	if err != nil {
		return nil, fmt.Errorf("reading trust list %s of %s: %w", digest.Short(), province, err)
	}

	return compressed, nil
}

func loadCompressedList(r store.Reader, province trust.Province, digest trust.Digest) ([]byte, error) {
	manifest, err := loadManifest(r, province, digest)
	if err != nil {
		return nil, err
	}

	if manifest == nil {
		return loadLegacyList(r, province, digest)
	}

	return manifest.Join(r, province)
}

// EachListDigest calls f with the digest of each stored trust list of a province, in no particular
// order and possibly twice, until f returns an error.
func EachListDigest(r store.Reader, province trust.Province, f func(trust.Digest) error) error {
	visitKey := func(key, _ []byte) error { return f(store.ListDigestOf(key)) }
	lower, upper := store.ListManifestRange(province)
	if err := r.Scan(lower, upper, visitKey); err != nil {
		return err
	}

	lower, upper = store.LegacyListRange(province)
	return r.Scan(lower, upper, visitKey)
}

// deleteLists deletes all trust lists of a province.
func deleteLists(b *store.Batch, province trust.Province) {
	b.Delete(store.ListFactsKey(province))
	b.DeleteRange(store.ListManifestRange(province))
	b.DeleteRange(store.ListBlockRange(province))
	b.DeleteRange(store.LegacyListRange(province))
}

// ParseStoredList parses a result of CompressedList, and checks that it has the digest under which
// it was stored, because the audit does not read old lists. An error means corruption, and is never
// a refusal.
func ParseStoredList(compressed []byte, digest trust.Digest) (*list.Document, error) {
	doc, err := list.ReadCompressed(compressed)
	if err != nil {
		return nil, asFatal(err)
	}

	if doc.Digest != digest {
		return nil, fmt.Errorf("the stored trust list has digest %s, expected %s", doc.Digest.Short(), digest.Short())
	}

	return doc, nil
}
