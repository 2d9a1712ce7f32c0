package delta

import (
	"bytes"
	"compress/gzip"
	"io"
	"math/bits"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Limits of parts.
const (
	MaxDocumentBytes = list.MaxBytes // after decompression
	MaxRunBytes      = 2 << 20       // of the leaves in a subtree's file
	MaxRunLevel      = 12            // of a subtree whose file has leaves
	Stride           = 4             // the most levels between a subtree and its children
)

// MarshalDocument returns the file of a document.
func MarshalDocument(document []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	must(w.Write(document))
	must(0, w.Close())
	return out.Bytes()
}

// ReadDocument returns the document in a file. Refusals: TooLarge, DigestMismatch.
func ReadDocument(digest trust.Digest, raw []byte) (document []byte, err error) {
	r, err := gzip.NewReader(bytes.NewReader(raw))
	if err == nil {
		document, err = io.ReadAll(io.LimitReader(r, MaxDocumentBytes+1))
	}

	switch {
	case err != nil:
		return nil, trust.Refuse(trust.DigestMismatch, "the file is truncated or damaged: %v", err)
	case len(document) > MaxDocumentBytes:
		return nil, trust.Refuse(trust.TooLarge, "a document of more than %d bytes", MaxDocumentBytes)
	case sm3.Sum(document) != digest:
		return nil, trust.Refuse(trust.DigestMismatch, "the file has another document")
	}

	return document, nil
}

// A Subtree is the file of a perfect subtree of a status log. Exactly one field is set.
type Subtree struct {
	_      struct{} `cbor:",toarray"`
	Leaves Leaves   // all of them
	Roots  Digests  // of all its subtrees of one lower level
}

// Marshal returns the file.
func (s *Subtree) Marshal() []byte { return must(encoding.Marshal(s)) }

// ReadSubtree parses the file of n and checks it against n's root. Refusals: TooLarge, Malformed,
// DigestMismatch.
func ReadSubtree(n statuslog.Node, raw []byte) (*Subtree, error) {
	if limit := (Name{Kind: KindSubtree}).Limit(); len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "%d bytes, want at most %d", len(raw), limit)
	}

	s := new(Subtree)
	if err := decode(raw, s); err != nil {
		return nil, err
	}

	switch roots := uint64(len(s.Roots)); {
	case roots == 0 && uint64(len(s.Leaves)) == 1<<n.Level:
	case len(s.Leaves) > 0 || roots < 2 || roots > 1<<min(Stride, n.Level) || bits.OnesCount64(roots) != 1:
		return nil, trust.Refuse(trust.Malformed, "a subtree of level %d with %d leaves and %d roots",
			n.Level, len(s.Leaves), roots)
	}

	if s.Root(n, n.Level, n.Index) != n.Hash {
		return nil, trust.Refuse(trust.DigestMismatch, "the file has another subtree")
	}

	return s, nil
}

// Children returns the subtrees that the file of n names. It returns none if the file has leaves.
func (s *Subtree) Children(n statuslog.Node) (children []statuslog.Node) {
	level := s.Lowest(n)
	for i, hash := range s.Roots {
		children = append(children, statuslog.Node{Level: level, Index: n.Start()>>level + uint64(i), Hash: hash})
	}

	return children
}

// Lowest returns the lowest level whose roots follow from the file of n.
func (s *Subtree) Lowest(n statuslog.Node) uint {
	if len(s.Roots) == 0 {
		return 0
	}

	return n.Level - uint(bits.TrailingZeros(uint(len(s.Roots))))
}

// Root returns the root of a subtree within n, whose level must be at least Lowest.
func (s *Subtree) Root(n statuslog.Node, level uint, index uint64) trust.Digest {
	switch lowest := s.Lowest(n); {
	case level > lowest:
		return statuslog.NodeHash(s.Root(n, level-1, 2*index), s.Root(n, level-1, 2*index+1))
	case len(s.Roots) > 0:
		return s.Roots[index-n.Start()>>lowest]
	default:
		return statuslog.LeafHash(s.Leaves[index-n.Start()])
	}
}

// truncatedEvent is an element of a document of truncated events.
type truncatedEvent struct {
	_                   struct{} `cbor:",toarray"`
	Authority           string
	Number              uint64
	Kind                statuslog.Kind
	Subject             trust.Subject
	Status              statuslog.Status
	Effective, Recorded trust.Time
	Position            uint64
	Index               uint32
	Expires             trust.Time
	Licence             *trust.Subject
}

// MarshalTruncated returns the documents that list the events which new epochs removed from a log.
func MarshalTruncated(events []statuslog.Entry) (documents [][]byte) {
	for run := range slices.Chunk(events, MaxElements) {
		all := make([]truncatedEvent, len(run))
		for i, e := range run {
			all[i] = truncatedEvent{
				Authority: e.Authority,
				Number:    e.Number,
				Kind:      e.Kind,
				Subject:   e.Subject,
				Status:    e.Status,
				Effective: e.Effective,
				Recorded:  e.Recorded,
				Position:  e.Ref.Position,
				Index:     e.Ref.Index,
				Expires:   e.Expires,
				Licence:   e.Licence,
			}
		}

		documents = append(documents, must(encoding.Marshal(all)))
	}

	return documents
}

// ReadTruncated returns the void entries in one such document. Nothing proves them. Refusal: Malformed.
func ReadTruncated(document []byte) (events []statuslog.Entry, err error) {
	var all []truncatedEvent
	if err := decode(document, &all); err != nil {
		return nil, err
	}

	for _, c := range all {
		if len(c.Authority) > statuslog.MaxAuthorityBytes {
			return nil, trust.Refuse(trust.Malformed, "a truncated event whose authority has %d bytes",
				len(c.Authority))
		}

		events = append(events, statuslog.Entry{
			Ref:       statuslog.EventRef{Position: c.Position, Index: c.Index},
			Authority: c.Authority,
			Recorded:  c.Recorded,
			Number:    c.Number,
			Void:      true,
			Event: statuslog.Event{
				Kind:      c.Kind,
				Subject:   c.Subject,
				Status:    c.Status,
				Effective: c.Effective,
				Expires:   c.Expires,
				Licence:   c.Licence,
			},
		})
	}

	return events, nil
}
