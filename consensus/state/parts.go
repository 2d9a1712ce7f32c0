package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A leaf is stored in parts, so that a look-up reads one block however large the leaf is. A part
// is, with numbers big-endian:
//
//	flags (1), number of events (1), recorded (8), batch number (8), bytes before the first event (2), length of the authority (2)
//	the authority, the length of each event (2 each), a piece of the leaf
//
// The pieces, joined, are the leaf as it was received.
const (
	partEvents = 32 // the number of a part must fit in a byte
	partHeader = 22

	partOperator = 1 << 0
	partLast     = 1 << 1
)

var errPart = errors.New("a part of a leaf is malformed")

func partsOf(s *statuslog.SignedBatch) int { return (len(s.Events) + partEvents - 1) / partEvents }

// StoreLeaf calls put with the keys and values of a leaf, in key order. raw is the encoded leaf and
// s its batch. put must copy them.
func StoreLeaf(
	p trust.Province,
	leaf statuslog.Leaf,
	raw []byte,
	s *statuslog.SignedBatch,
	put func(key, value []byte),
) {
	shift := len(raw) - len(s.Raw) // a leaf ends with its batch
	v := make([]byte, 0, min(len(raw)+128, 2048))
	for n, done := 0, 0; n < partsOf(s); n++ {
		first := n * partEvents
		end := min((n+1)*partEvents, len(s.Events))
		from, _ := s.EventSpan(first)
		_, to := s.EventSpan(end - 1)
		flags := byte(0)
		if s.Operator {
			flags |= partOperator
		}

		if end == len(s.Events) {
			flags |= partLast
			to = len(s.Raw)
		}

		v = append(v[:0], flags, byte(end-first))
		v = binary.BigEndian.AppendUint64(v, uint64(leaf.Recorded))
		v = binary.BigEndian.AppendUint64(v, s.Number)
		v = binary.BigEndian.AppendUint16(v, uint16(shift+from-done))
		v = binary.BigEndian.AppendUint16(v, uint16(len(s.Authority)))
		v = append(v, s.Authority...)
		for i := first; i < end; i++ {
			from, to := s.EventSpan(i)
			v = binary.BigEndian.AppendUint16(v, uint16(to-from))
		}

		v = append(v, raw[done:shift+to]...)
		done = shift + to
		put(store.PartKey(p, leaf.Position, uint8(n)), v)
	}
}

// A part refers to the sections of a stored value.
type part struct{ header, authority, lengths, piece []byte }

func readPart(v []byte) (part, error) {
	if len(v) < partHeader {
		return part{}, errPart
	}

	lengths := partHeader + int(binary.BigEndian.Uint16(v[20:]))
	piece := lengths + 2*int(v[1])
	if len(v) < piece {
		return part{}, errPart
	}

	return part{v[:partHeader], v[partHeader:lengths], v[lengths:piece], v[piece:]}, nil
}

func (p *part) last() bool { return p.header[0]&partLast != 0 }

// entry parses one event of the part. The result does not refer to the part.
func (p *part) entry(ref statuslog.EventRef) (statuslog.Entry, error) {
	before := int(ref.Index % partEvents)
	at := int(binary.BigEndian.Uint16(p.header[18:]))
	if 2*before >= len(p.lengths) {
		return statuslog.Entry{}, errPart
	}

	for i := range before {
		at += int(binary.BigEndian.Uint16(p.lengths[2*i:]))
	}

	event, _, err := statuslog.ReadEvent(p.piece[min(at, len(p.piece)):])
	return statuslog.Entry{
		Ref:       ref,
		Event:     event,
		Authority: string(p.authority),
		Operator:  p.header[0]&partOperator != 0,
		Recorded:  trust.Time(binary.BigEndian.Uint64(p.header[2:])),
		Number:    binary.BigEndian.Uint64(p.header[10:]),
	}, fault(err)
}

// readEvent returns the event that a key points to, unless hidden reports its position. The event
// may have another subject or authority than the one that was looked up. A key without its event is
// an error, never an absent event.
func readEvent(
	r store.Reader,
	code trust.Province,
	key []byte,
	hidden func(position uint64) bool,
) (e statuslog.Entry, ok bool, err error) {
	position, index, err := store.EventPosition(key)
	if err != nil || hidden(position) {
		return e, false, err
	}

	err = r.Peek(store.PartKey(code, position, uint8(index/partEvents)), func(value []byte) error {
		p, err := readPart(value)
		if err != nil {
			return err
		}

		e, err = p.entry(statuslog.EventRef{Position: position, Index: index})
		return err
	})
	if err != nil {
		return e, false, err
	}

	if !store.EventFits(key, uint8(e.Kind), e.Subject) {
		return e, false, fmt.Errorf("the database lacks event %d at position %d of %s", index, position, code)
	}

	return e, true, nil
}

// joinParts calls f with the leaves at the positions [from, to), all of which must exist. The next
// leaf overwrites raw.
func joinParts(r store.Reader, code trust.Province, from, to uint64, f func(raw []byte) error) error {
	if from == to {
		return nil
	}

	var raw []byte
	next := uint8(0)
	missing := func() error {
		return fmt.Errorf("the database lacks part %d of the leaf at position %d of %s", next, from, code)
	}

	err := r.Scan(store.PartKey(code, from, 0), store.PartKey(code, to, 0), func(key, value []byte) error {
		if string(key) != string(store.PartKey(code, from, next)) {
			return missing()
		}

		p, err := readPart(value)
		if err != nil {
			return err
		}

		raw = append(raw, p.piece...)
		next++
		if p.last() {
			err = f(raw)
			raw = raw[:0]
			next = 0
			from++
		}

		return err
	})
	if err == nil && from != to {
		return missing()
	}

	return err
}

// leafAt returns the bytes of the leaf at a position, which must exist.
func leafAt(r store.Reader, code trust.Province, position uint64) (leaf []byte, err error) {
	err = joinParts(r, code, position, position+1, func(raw []byte) error {
		leaf = raw
		return nil
	})

	return leaf, err
}

// metadataAhead bounds the metadata that EachLeaf reads before their leaves.
const metadataAhead = 64

// EachLeaf calls f with the stored leaves at the indexes [from, to), until f returns an error. f
// must not keep raw.
func EachLeaf(r store.Reader, code trust.Province, from, to uint64, f func(raw []byte) error) error {
	if from >= to {
		return nil
	}

	// Positions may have gaps. Each run of consecutive ones, [first, end), is read in one scan.
	var first, end uint64
	index := from
	addToRun := func(key []byte, leaf *leafMetadata) error {
		if string(key) != string(store.LeafMetadataKey(code, index)) {
			return fmt.Errorf("the database lacks the metadata of leaf %d of %s", index, code)
		}

		startsRun := leaf.Position != end || end-first == metadataAhead
		if startsRun {
			if err := joinParts(r, code, first, end, f); err != nil {
				return err
			}

			first = leaf.Position
		}

		end = leaf.Position + 1
		index++
		return nil
	}

	if err := scan(r, store.LeafMetadataKey(code, from), store.LeafMetadataKey(code, to), addToRun); err != nil {
		return err
	}

	return joinParts(r, code, first, end, f)
}

// Leaf returns the bytes of the leaf at an index, which must exist.
func Leaf(r store.Reader, code trust.Province, index uint64) ([]byte, error) {
	var k leafMetadata
	if err := loadInto(r, store.LeafMetadataKey(code, index), &k); err != nil {
		return nil, err
	}

	return leafAt(r, code, k.Position)
}
