package mirrorfile

import (
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FormatVersion is the only version of the files that this package reads and writes.
const FormatVersion = 3

// Limits of a manifest.
const (
	MaxManifestBytes      = 4 << 20
	MaxInlineBytes        = 256 << 10 // total size of the leaves in a delta
	MaxNationalLists      = 1 << 13   // only the newest are listed
	MaxConflictingLists   = 64
	MaxTruncatedDocuments = 64 // per province

	maxPointerBytes = 128
)

// A Pointer names the newest base.
type Pointer struct {
	Series     Series
	BaseNumber uint64
	WrittenAt  trust.Time // by the writer's clock
}

type pointerFile struct {
	_          struct{} `cbor:",toarray"`
	Version    uint64
	Series     Series
	BaseNumber uint64
	WrittenAt  trust.Time
}

// Marshal returns the contents of the pointer file.
func (p *Pointer) Marshal() []byte {
	return encodeWithChecksum(
		pointerFile{Version: FormatVersion, Series: p.Series, BaseNumber: p.BaseNumber, WrittenAt: p.WrittenAt},
	)
}

// ReadPointer parses a pointer. Refusals: TooLarge, DigestMismatch (corrupt file),
// UnsupportedVersion, Malformed.
func ReadPointer(raw []byte) (*Pointer, error) {
	var f pointerFile
	if err := decodeWithChecksum("pointer", raw, maxPointerBytes, &f); err != nil {
		return nil, err
	}

	if f.BaseNumber > statuslog.MaxNumber {
		return nil, trust.Refuse(trust.Malformed, "the pointer's base number is %d, must be at most %d",
			f.BaseNumber, uint64(statuslog.MaxNumber))
	}

	return &Pointer{f.Series, f.BaseNumber, f.WrittenAt}, nil
}

// A Manifest is a base or a delta. A base has the whole state of the publisher. A delta has only the
// entries that changed, each in full. Unless a comment says otherwise, a digest names a document.
type Manifest struct {
	_         struct{} `cbor:",toarray"`
	Version   uint64   // FormatVersion
	Series    Series
	Number    uint64
	IsBase    bool
	WrittenAt trust.Time     // by the publisher's clock
	National  *NationalChain // nil in a delta that does not change it
	Provinces []Province     // by ascending code
}

// NationalChain is the publisher's chain of national lists.
type NationalChain struct {
	_                struct{} `cbor:",toarray"`
	FirstSequence    uint64   // sequence of Lists[0]
	Lists            Digests  // consecutive; at least one
	PayloadDigests   Digests  // one per list; a pin refers to a list by this digest
	ConflictingLists Digests  // lists that prove forks of the chain
}

// A Province is a manifest's entry for one province: its head, and references to all the data that
// belongs to that head.
type Province struct {
	_         struct{} `cbor:",toarray"`
	Code      trust.Province
	Head      []byte // for head.ReadCompact
	TrustList trust.Digest
	// Edge has the roots of the largest perfect subtrees that make up the log, from left to right.
	Edge Digests
	// FirstNewLeaf is the index of the first leaf that is new in a delta, and 0 in a base.
	FirstNewLeaf uint64
	// Leaves holds either all leaves from FirstNewLeaf onwards or none. If it is empty, the leaves
	// are read from subtree files.
	Leaves             Leaves
	EquivocationProof  Digests // at most one document
	TruncatedDocuments Digests // for ReadTruncatedEvents
}

// FileName returns the name of the manifest's file.
func (m *Manifest) FileName() string {
	if m.IsBase {
		return BaseName(m.Series, m.Number)
	}

	return DeltaName(m.Series, m.Number)
}

// Marshal returns the contents of the manifest file.
func (m *Manifest) Marshal() []byte { return encodeWithChecksum(m) }

// ReadManifest parses a base or a delta. It does not parse the heads, so that an invalid head
// affects only its own province: see Province.ParseHead. Refusals: TooLarge, DigestMismatch
// (corrupt file), UnsupportedVersion, Malformed.
func ReadManifest(raw []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := decodeWithChecksum("manifest", raw, MaxManifestBytes, m); err != nil {
		return nil, err
	}

	if err := m.validate(); err != nil {
		return nil, err
	}

	return m, nil
}

// ReadNamedManifest is ReadManifest for a file that must have the given name.
func ReadNamedManifest(name string, raw []byte) (*Manifest, error) {
	m, err := ReadManifest(raw)
	if err != nil {
		return m, err
	}

	if m.FileName() != name {
		return nil, trust.Refuse(trust.DigestMismatch, "file name mismatch: the content belongs to %s", m.FileName())
	}

	return m, nil
}

func (m *Manifest) validate() error {
	switch chain := m.National; {
	case m.Number >= statuslog.MaxNumber || len(m.Provinces) > national.MaxProvinces:
		return trust.Refuse(trust.Malformed, "the manifest's number (%d) or province count (%d) exceeds its limit",
			m.Number, len(m.Provinces))
	case chain == nil && m.IsBase:
		return trust.Refuse(trust.Malformed, "the base is missing the national lists")
	case chain != nil &&
		(chain.FirstSequence == 0 || chain.FirstSequence > statuslog.MaxNumber ||
			len(chain.Lists) == 0 || len(chain.Lists) > MaxNationalLists ||
			len(chain.PayloadDigests) != len(chain.Lists) || len(chain.ConflictingLists) > MaxConflictingLists):
		return trust.Refuse(trust.Malformed,
			"invalid chain: %d national lists starting at sequence %d, with %d payloads and %d forks",
			len(chain.Lists), chain.FirstSequence, len(chain.PayloadDigests), len(chain.ConflictingLists))
	}

	inlineBytes := 0
	for i := range m.Provinces {
		p := &m.Provinces[i]
		if err := p.validate(m.IsBase); err != nil {
			return err
		}

		if i > 0 && m.Provinces[i-1].Code >= p.Code {
			return trust.Refuse(trust.Malformed, "provinces are out of order: %s follows %s",
				p.Code, m.Provinces[i-1].Code)
		}

		inlineBytes += p.Leaves.TotalBytes()
	}

	if inlineBytes > MaxInlineBytes {
		return trust.Refuse(trust.TooLarge, "inline leaves total %d bytes, must be at most %d",
			inlineBytes, MaxInlineBytes)
	}

	return nil
}

func (p *Province) validate(isBase bool) error {
	if _, err := trust.ParseProvince(string(p.Code)); err != nil {
		return trust.Refuse(trust.Malformed, "invalid province code %.20q", p.Code)
	}

	switch {
	case isBase && (p.FirstNewLeaf > 0 || len(p.Leaves) > 0):
		return trust.Refuse(trust.Malformed, "a base must not contain new leaves, but the entry of %s does", p.Code)
	case len(p.Head) > head.MaxBytes ||
		len(p.Edge) > statuslog.MaxPathLength ||
		len(p.EquivocationProof) > 1 ||
		len(p.TruncatedDocuments) > MaxTruncatedDocuments:
		return trust.Refuse(trust.TooLarge, "a field in the manifest's entry for %s exceeds its limit", p.Code)
	}

	return nil
}

// DocumentDigests returns the digests of all documents that p names.
func (p *Province) DocumentDigests() Digests {
	return slices.Concat(Digests{p.TrustList}, p.EquivocationProof, p.TruncatedDocuments)
}

// ParseHead parses the head and checks that the entry is consistent with it. It does not verify
// signatures. The subtrees in edge make up the log that the head pins. Refusals: those of
// head.ReadCompact, Malformed, RootMismatch.
func (p *Province) ParseHead() (headDoc *head.Document, edge []statuslog.Node, err error) {
	if headDoc, err = head.ReadCompact(p.Head); err != nil {
		return nil, nil, err
	}

	logSize := headDoc.Log.Size
	edge = EdgeOf(logSize)
	if headDoc.Province != p.Code ||
		len(edge) != len(p.Edge) ||
		p.FirstNewLeaf > logSize ||
		(len(p.Leaves) > 0 && p.FirstNewLeaf+uint64(len(p.Leaves)) != logSize) {
		return nil, nil, trust.Refuse(trust.Malformed, "the manifest's entry for %s does not match its head", p.Code)
	}

	root := statuslog.EmptyRoot()
	for i, hash := range slices.Backward(p.Edge) {
		edge[i].Hash = hash
		if i < len(edge)-1 {
			hash = statuslog.NodeHash(hash, root)
		}

		root = hash
	}

	if root != headDoc.Log.Root {
		return nil, nil, trust.Refuse(trust.RootMismatch,
			"root mismatch: the subtrees of %s hash to %s, but its head pins %s",
			p.Code, root.Short(), headDoc.Log.Root.Short())
	}

	return headDoc, edge, nil
}

// EdgeOf returns the largest perfect subtrees that make up a log of size leaves, from left to right
// and without their roots.
func EdgeOf(size uint64) (edge []statuslog.Node) {
	for start := uint64(0); start < size; {
		level := uint(bits.Len64(size-start) - 1)
		edge = append(edge, statuslog.Node{Level: level, Index: start >> level})
		start += 1 << level
	}

	return edge
}
