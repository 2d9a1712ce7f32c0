package list

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// An index finds the anchors of one list without parsing them. It depends only on the payload. Its
// encoding has no pointers and is read in place: the rows, the length of headerJSON in four bytes,
// headerJSON, and the terms.
type index struct {
	rows       []byte // one row for each anchor, in list order
	headerJSON []byte // JSON of the list without its anchors
	terms      []byte // ascending eight-byte numbers, each a Term plus the position of an anchor
}

// An indexRow holds what the index records about one anchor.
type indexRow struct {
	strictjson.Span            // of its JSON in the payload
	flags           Flags      // as if the anchor had been accepted
	listedAt        trust.Time // the start of its first status
	notAfter        trust.Time // of its certificate
}

const (
	rowSize  = 4 + 4 + 2 + 8 + 8
	termSize = 8
)

var byteOrder = binary.BigEndian

func (r indexRow) appendTo(b []byte) []byte {
	b = byteOrder.AppendUint32(byteOrder.AppendUint32(b, uint32(r.Start)), uint32(r.End))
	return byteOrder.AppendUint64(
		byteOrder.AppendUint64(byteOrder.AppendUint16(b, uint16(r.flags)), uint64(r.listedAt)),
		uint64(r.notAfter),
	)
}

func (x *index) rowAt(pos uint32) indexRow {
	b := x.rows[pos*rowSize:][:rowSize]
	return indexRow{
		Span:     strictjson.Span{Start: int(byteOrder.Uint32(b)), End: int(byteOrder.Uint32(b[4:]))},
		flags:    Flags(byteOrder.Uint16(b[8:])),
		listedAt: trust.Time(byteOrder.Uint64(b[10:])),
		notAfter: trust.Time(byteOrder.Uint64(b[18:])),
	}
}

// appendIndex appends the index of e to b. certificates holds the parsed certificate of each
// anchor, or nil where parsing failed.
func (e *Evaluated) appendIndex(
	b []byte,
	certificates []*certs.Certificate,
	spans []strictjson.Span,
	headerJSON []byte,
) []byte {
	l := &e.List
	terms := e.represented.copyTerms()
	seenCodeTypes := map[string]bool{}
	for i, c := range certificates {
		a := &l.Anchors[i]
		anchorTerms := a.codeTypeTerms(seenCodeTypes)
		var row indexRow
		if e.represented.has(i) {
			row = e.represented.rowAt(i, l)
		} else {
			row = indexRow{flags: a.indexFlags(c, l), listedAt: a.GrantedSince()}
			if c != nil {
				row.notAfter = c.NotAfter
			}

			anchorTerms = append(anchorTerms, a.indexTerms(c)...)
		}

		row.Span = spans[i]
		b = row.appendTo(b)
		for _, t := range anchorTerms {
			terms = append(terms, t|Term(i))
		}
	}

	b = append(byteOrder.AppendUint32(b, uint32(len(headerJSON))), headerJSON...)
	slices.Sort(terms)
	for _, t := range slices.Compact(terms) {
		b = byteOrder.AppendUint64(b, uint64(t))
	}

	return b
}

// readIndex reads the index of a list with anchorCount anchors. The result shares b.
func readIndex(b []byte, anchorCount int) (idx index, _ error) {
	if anchorCount > MaxAnchors || len(b) < anchorCount*rowSize+4 {
		return idx, fmt.Errorf("invalid index size: %d bytes for %d anchors", len(b), anchorCount)
	}

	idx.rows = b[:anchorCount*rowSize]
	b = b[anchorCount*rowSize:]
	headerSize := uint64(byteOrder.Uint32(b))
	b = b[4:]
	if headerSize > uint64(len(b)) || (uint64(len(b))-headerSize)%termSize != 0 {
		return idx, errors.New("the index is truncated")
	}

	idx.headerJSON = b[:headerSize]
	idx.terms = b[headerSize:]
	for i := range len(idx.terms) / termSize {
		if t := idx.termAt(i); int(t&positionMask) >= anchorCount || (i > 0 && t <= idx.termAt(i-1)) {
			return idx, fmt.Errorf("term %d of the index is out of range or out of order", i)
		}
	}

	for pos := range uint32(anchorCount) {
		if r := idx.rowAt(pos); r.Start < 0 || r.Start > r.End || r.End > MaxBytes {
			return idx, fmt.Errorf("row %d of the index is out of range", pos)
		}
	}

	return idx, nil
}

func (x *index) termAt(i int) Term { return Term(byteOrder.Uint64(x.terms[i*termSize:])) }

// lowerBound returns the number of the first stored term that is at least t.
func (x *index) lowerBound(t Term) int {
	return sort.Search(len(x.terms)/termSize, func(i int) bool { return x.termAt(i) >= t })
}

// hasTerm reports whether the anchor at pos has the term t.
func (x *index) hasTerm(pos uint32, t Term) bool {
	i := x.lowerBound(t | Term(pos))
	return i < len(x.terms)/termSize && x.termAt(i) == t|Term(pos)
}

// appendMatches appends the positions of the anchors that have the term t, in ascending order.
func (x *index) appendMatches(positions []uint32, t Term) []uint32 {
	n := len(x.terms) / termSize
	for i := x.lowerBound(t); i < n && x.termAt(i)&^positionMask == t; i++ {
		positions = append(positions, uint32(x.termAt(i)&positionMask))
	}

	return positions
}
