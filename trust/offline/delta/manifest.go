package delta

import (
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// FormatVersion is the one version of the files that this package reads and writes.
const FormatVersion = 2

// Limits of a manifest.
const (
	MaxManifestBytes      = 4 << 20
	MaxInlineBytes        = 256 << 10 // of all leaves in a delta
	MaxNational           = 1 << 13   // national lists; the newest
	MaxRivals             = 64
	MaxTruncatedDocuments = 64 // of one province

	maxPointerBytes = 128
)

// A Pointer names the newest base.
type Pointer struct {
	Series  Series
	Base    uint64
	Written trust.Time // by the writer's clock
}

type pointerFile struct {
	_       struct{} `cbor:",toarray"`
	Version uint64
	Series  Series
	Base    uint64
	Written trust.Time
}

// Marshal returns the file.
func (p *Pointer) Marshal() []byte {
	return encodeSummed(pointerFile{Version: FormatVersion, Series: p.Series, Base: p.Base, Written: p.Written})
}

// ReadPointer parses a pointer. Refusals: TooLarge, DigestMismatch (damaged), UnsupportedVersion,
// Malformed.
func ReadPointer(raw []byte) (*Pointer, error) {
	var f pointerFile
	if err := decodeSummed("pointer", raw, maxPointerBytes, &f); err != nil {
		return nil, err
	}

	if f.Base > statuslog.MaxNumber {
		return nil, trust.Refuse(trust.Malformed, "pointer to base %d, want at most %d",
			f.Base, uint64(statuslog.MaxNumber))
	}

	return &Pointer{f.Series, f.Base, f.Written}, nil
}

// A Manifest is a base or a delta. A base has the whole state of the publisher. A delta has only the
// entries that changed, each in full. Unless a comment says otherwise, a digest names a document.
type Manifest struct {
	_         struct{} `cbor:",toarray"`
	Version   uint64   // FormatVersion
	Series    Series
	Number    uint64
	Base      bool
	Written   trust.Time // by the publisher's clock
	National  *National  // nil in a delta that does not change it
	Provinces []Province // by ascending code
}

// National is the publisher's chain of national lists.
type National struct {
	_        struct{} `cbor:",toarray"`
	First    uint64   // sequence of Lists[0]
	Lists    Digests  // consecutive; at least one
	Payloads Digests  // for each list, the digest of its payload, which a pin names
	Rivals   Digests  // lists that prove forks of the chain
}

// A Province is a head with the names of all that belongs to it.
type Province struct {
	_    struct{} `cbor:",toarray"`
	Code trust.Province
	Head []byte // for head.ReadCompact
	List trust.Digest
	// Edge has the roots of the largest perfect subtrees that make up the log, from left to right.
	Edge Digests
	// From is the index of the first leaf that is new in a delta, and 0 in a base.
	From uint64
	// Leaves are all leaves from From on, or none. If there are none, subtrees provide them.
	Leaves    Leaves
	Proof     Digests // at most one file with a proof of equivocation
	Truncated Digests // for ReadTruncated
}

// Name returns the name of the manifest's file.
func (m *Manifest) Name() string {
	if m.Base {
		return BaseName(m.Series, m.Number)
	}

	return DeltaName(m.Series, m.Number)
}

// Marshal returns the file.
func (m *Manifest) Marshal() []byte { return encodeSummed(m) }

// ReadManifest parses a base or a delta. It does not parse the heads, so that a bad one affects
// only its province: see Province.Open. Refusals: TooLarge, DigestMismatch (damaged),
// UnsupportedVersion, Malformed.
func ReadManifest(raw []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := decodeSummed("manifest", raw, MaxManifestBytes, m); err != nil {
		return nil, err
	}

	if err := m.check(); err != nil {
		return nil, err
	}

	return m, nil
}

// ReadNamed is ReadManifest for a file that must have the given name.
func ReadNamed(name string, raw []byte) (*Manifest, error) {
	m, err := ReadManifest(raw)
	if err == nil && m.Name() != name {
		return nil, trust.Refuse(trust.DigestMismatch, "the file has the content of %s", m.Name())
	}

	return m, err
}

func (m *Manifest) check() error {
	switch n := m.National; {
	case m.Number >= statuslog.MaxNumber || len(m.Provinces) > national.MaxProvinces:
		return trust.Refuse(trust.Malformed, "number %d with %d provinces", m.Number, len(m.Provinces))
	case n == nil && m.Base:
		return trust.Refuse(trust.Malformed, "a base without national lists")
	case n != nil &&
		(n.First == 0 || n.First > statuslog.MaxNumber || len(n.Lists) == 0 || len(n.Lists) > MaxNational ||
			len(n.Payloads) != len(n.Lists) || len(n.Rivals) > MaxRivals):
		return trust.Refuse(trust.Malformed, "%d national lists from %d with %d payloads and %d rivals",
			len(n.Lists), n.First, len(n.Payloads), len(n.Rivals))
	}

	inline := 0
	for i := range m.Provinces {
		p := &m.Provinces[i]
		if err := p.check(m.Base); err != nil {
			return err
		}

		if i > 0 && m.Provinces[i-1].Code >= p.Code {
			return trust.Refuse(trust.Malformed, "%s after %s", p.Code, m.Provinces[i-1].Code)
		}

		inline += p.Leaves.Bytes()
	}

	if inline > MaxInlineBytes {
		return trust.Refuse(trust.TooLarge, "leaves of %d bytes, want at most %d", inline, MaxInlineBytes)
	}

	return nil
}

func (p *Province) check(base bool) error {
	if _, err := trust.ParseProvince(string(p.Code)); err != nil {
		return trust.Refuse(trust.Malformed, "%.20q is not a province", p.Code)
	}

	switch {
	case base && (p.From > 0 || len(p.Leaves) > 0):
		return trust.Refuse(trust.Malformed, "a base with new leaves of %s", p.Code)
	case len(p.Head) > head.MaxBytes ||
		len(p.Edge) > statuslog.MaxPath ||
		len(p.Proof) > 1 ||
		len(p.Truncated) > MaxTruncatedDocuments:
		return trust.Refuse(trust.TooLarge, "a field of %s exceeds its limit", p.Code)
	}

	return nil
}

// Documents returns the digests of all documents that p names.
func (p *Province) Documents() Digests {
	return slices.Concat(Digests{p.List}, p.Proof, p.Truncated)
}

// Open parses the head and checks that the entry fits it. It verifies no signature. The subtrees of
// edge make up the log that the head pins. Refusals: those of head.ReadCompact, Malformed,
// RootMismatch.
func (p *Province) Open() (h *head.Document, edge []statuslog.Node, err error) {
	if h, err = head.ReadCompact(p.Head); err != nil {
		return nil, nil, err
	}

	size := h.Log.Size
	edge = EdgeOf(size)
	if h.Province != p.Code ||
		len(edge) != len(p.Edge) ||
		p.From > size ||
		(len(p.Leaves) > 0 && p.From+uint64(len(p.Leaves)) != size) {
		return nil, nil, trust.Refuse(trust.Malformed, "the entry of %s does not fit its head", p.Code)
	}

	root := statuslog.EmptyRoot()
	for i, hash := range slices.Backward(p.Edge) {
		edge[i].Hash = hash
		if i < len(edge)-1 {
			hash = statuslog.NodeHash(hash, root)
		}

		root = hash
	}

	if root != h.Log.Root {
		return nil, nil, trust.Refuse(trust.RootMismatch, "the subtrees of %s give root %s, its head pins %s",
			p.Code, root.Short(), h.Log.Root.Short())
	}

	return h, edge, nil
}

// EdgeOf returns the largest perfect subtrees that make up a log of size leaves, from left to right
// and without their roots.
func EdgeOf(size uint64) (edge []statuslog.Node) {
	for from := uint64(0); from < size; {
		level := uint(bits.Len64(size-from) - 1)
		edge = append(edge, statuslog.Node{Level: level, Index: from >> level})
		from += 1 << level
	}

	return edge
}
