package mirrorfile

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
	MaxDocumentBytes    = list.MaxBytes // after decompression
	MaxSubtreeLeafBytes = 2 << 20       // total size of the leaves in a subtree file
	MaxLeafFileLevel    = 12            // highest level of a subtree whose file holds leaves
	MaxLevelsPerFile    = 4             // maximum number of levels between a subtree and its children
)

// MarshalDocument compresses a document into the contents of its file.
func MarshalDocument(document []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	must(w.Write(document))
	must(0, w.Close())
	return out.Bytes()
}

// ReadDocument returns the document in a file. Refusals: TooLarge, DigestMismatch.
func ReadDocument(digest trust.Digest, raw []byte) (document []byte, err error) {
	document, err = decompressDocument(raw)
	switch {
	case err != nil:
		return nil, trust.Refuse(trust.DigestMismatch, "the file is truncated or corrupt: %v", err)
	case len(document) > MaxDocumentBytes:
		return nil, trust.Refuse(trust.TooLarge, "the document exceeds %d bytes", MaxDocumentBytes)
	case sm3.Sum(document) != digest:
		return nil, trust.Refuse(trust.DigestMismatch, "document digest mismatch")
	}

	return document, nil
}

// decompressDocument returns at most one byte more than MaxDocumentBytes.
func decompressDocument(raw []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}

	return io.ReadAll(io.LimitReader(r, MaxDocumentBytes+1))
}

// A Subtree is the file of a perfect subtree of a status log. Exactly one field is set.
type Subtree struct {
	_      struct{} `cbor:",toarray"`
	Leaves Leaves   // all leaves of the subtree
	Roots  Digests  // the roots of all its subtrees at a single lower level
}

// Marshal returns the contents of the subtree file.
func (s *Subtree) Marshal() []byte { return must(encMode.Marshal(s)) }

// ReadSubtree parses the file of node and checks it against node's root. Refusals: TooLarge,
// Malformed, DigestMismatch.
func ReadSubtree(node statuslog.Node, raw []byte) (*Subtree, error) {
	if limit := (FileName{Kind: KindSubtree}).MaxBytes(); len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "size is %d bytes, must be at most %d", len(raw), limit)
	}

	subtree := new(Subtree)
	if err := decode(raw, subtree); err != nil {
		return nil, err
	}

	switch rootCount := uint64(len(subtree.Roots)); {
	case rootCount == 0 && uint64(len(subtree.Leaves)) == 1<<node.Level:
	case len(subtree.Leaves) > 0 ||
		rootCount < 2 || rootCount > 1<<min(MaxLevelsPerFile, node.Level) || bits.OnesCount64(rootCount) != 1:
		return nil, trust.Refuse(trust.Malformed, "invalid subtree: level %d cannot have %d leaves and %d roots",
			node.Level, len(subtree.Leaves), rootCount)
	}

	if subtree.RootAt(node, node.Level, node.Index) != node.Hash {
		return nil, trust.Refuse(trust.DigestMismatch, "subtree root mismatch")
	}

	return subtree, nil
}

// Children returns the subtrees that the file of n names. It returns none if the file has leaves.
func (s *Subtree) Children(n statuslog.Node) (children []statuslog.Node) {
	level := s.LowestLevel(n)
	for i, hash := range s.Roots {
		children = append(children, statuslog.Node{Level: level, Index: n.Start()>>level + uint64(i), Hash: hash})
	}

	return children
}

// LowestLevel returns the lowest level whose roots can be computed from the file of n.
func (s *Subtree) LowestLevel(n statuslog.Node) uint {
	if len(s.Roots) == 0 {
		return 0
	}

	return n.Level - uint(bits.TrailingZeros(uint(len(s.Roots))))
}

// RootAt returns the root of the subtree within n at the given level and index. The level must be
// at least LowestLevel.
func (s *Subtree) RootAt(n statuslog.Node, level uint, index uint64) trust.Digest {
	switch lowest := s.LowestLevel(n); {
	case level > lowest:
		return statuslog.NodeHash(s.RootAt(n, level-1, 2*index), s.RootAt(n, level-1, 2*index+1))
	case len(s.Roots) > 0:
		return s.Roots[index-n.Start()>>lowest]
	default:
		return statuslog.LeafHash(s.Leaves[index-n.Start()])
	}
}

// truncatedEvent is an element of a document of truncated events.
type truncatedEvent struct {
	_                       struct{} `cbor:",toarray"`
	Authority               string
	Number                  uint64
	Kind                    statuslog.Kind
	Subject                 trust.Subject
	Status                  statuslog.Status
	EffectiveAt, RecordedAt trust.Time
	Position                uint64
	Index                   uint32
	ExpiresAt               trust.Time
	Licence                 *trust.Subject
}

// MarshalTruncatedEvents returns the documents that list the events which new epochs removed from a
// log.
func MarshalTruncatedEvents(events []statuslog.Entry) (documents [][]byte) {
	for chunk := range slices.Chunk(events, MaxArrayElements) {
		records := make([]truncatedEvent, len(chunk))
		for i, event := range chunk {
			records[i] = truncatedEvent{
				Authority:   event.Authority,
				Number:      event.Number,
				Kind:        event.Kind,
				Subject:     event.Subject,
				Status:      event.Status,
				EffectiveAt: event.Effective,
				RecordedAt:  event.Recorded,
				Position:    event.Ref.Position,
				Index:       event.Ref.Index,
				ExpiresAt:   event.Expires,
				Licence:     event.Licence,
			}
		}

		documents = append(documents, must(encMode.Marshal(records)))
	}

	return documents
}

// ReadTruncatedEvents returns the void entries in a document written by MarshalTruncatedEvents. The
// entries come without any proof. Refusal: Malformed.
func ReadTruncatedEvents(document []byte) (events []statuslog.Entry, err error) {
	var records []truncatedEvent
	if err := decode(document, &records); err != nil {
		return nil, err
	}

	for _, record := range records {
		if len(record.Authority) > statuslog.MaxAuthorityBytes {
			return nil, trust.Refuse(trust.Malformed, "the authority of a truncated event is too long: %d bytes",
				len(record.Authority))
		}

		events = append(events, statuslog.Entry{
			Ref:       statuslog.EventRef{Position: record.Position, Index: record.Index},
			Authority: record.Authority,
			Recorded:  record.RecordedAt,
			Number:    record.Number,
			Void:      true,
			Event: statuslog.Event{
				Kind:      record.Kind,
				Subject:   record.Subject,
				Status:    record.Status,
				Effective: record.EffectiveAt,
				Expires:   record.ExpiresAt,
				Licence:   record.Licence,
			},
		})
	}

	return events, nil
}
