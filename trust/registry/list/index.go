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

// An index finds the anchors of one list without parsing them. It depends on the payload alone. It
// has no pointers, and is read where it is stored: the rows, the length of rest in four bytes,
// rest, and the terms.
type index struct {
	rows  []byte // one row for each anchor, in list order
	rest  []byte // JSON of the list without its anchors
	terms []byte // ascending numbers of eight bytes, each a Term plus the position of an anchor
}

// A row is what the index knows of one anchor.
type row struct {
	strictjson.Span            // of its JSON in the payload
	flags           Flags      // as in a chained list
	since           trust.Time // the start of its first status
	notAfter        trust.Time // of its certificate
}

const (
	rowSize  = 4 + 4 + 2 + 8 + 8
	termSize = 8
)

var order = binary.BigEndian

func (r row) appendTo(b []byte) []byte {
	b = order.AppendUint32(order.AppendUint32(b, uint32(r.Start)), uint32(r.End))
	return order.AppendUint64(
		order.AppendUint64(order.AppendUint16(b, uint16(r.flags)), uint64(r.since)),
		uint64(r.notAfter),
	)
}

func (x *index) row(at uint32) row {
	b := x.rows[at*rowSize:][:rowSize]
	return row{
		Span:     strictjson.Span{Start: int(order.Uint32(b)), End: int(order.Uint32(b[4:]))},
		flags:    Flags(order.Uint16(b[8:])),
		since:    trust.Time(order.Uint64(b[10:])),
		notAfter: trust.Time(order.Uint64(b[18:])),
	}
}

// appendIndex appends the index of l. parsed has the certificate of each anchor, or nil.
func appendIndex(b []byte, l *List, parsed []*certs.Certificate, spans []strictjson.Span, rest []byte) []byte {
	var terms []Term
	coded := map[string]bool{}
	for i, c := range parsed {
		a := &l.Anchors[i]
		r := row{Span: spans[i], flags: a.flags(c, l), since: a.GrantedSince()}
		if c != nil {
			r.notAfter = c.NotAfter
		}

		b = r.appendTo(b)
		for _, t := range a.terms(c, coded) {
			terms = append(terms, t|Term(i))
		}
	}

	b = append(order.AppendUint32(b, uint32(len(rest))), rest...)
	slices.Sort(terms)
	for _, t := range slices.Compact(terms) {
		b = order.AppendUint64(b, uint64(t))
	}

	return b
}

// readIndex reads the index of a list with n anchors. The result shares b.
func readIndex(b []byte, n int) (x index, _ error) {
	if n > MaxAnchors || len(b) < n*rowSize+4 {
		return x, fmt.Errorf("an index of %d bytes for %d anchors", len(b), n)
	}

	x.rows = b[:n*rowSize]
	b = b[n*rowSize:]
	size := uint64(order.Uint32(b))
	b = b[4:]
	if size > uint64(len(b)) || (uint64(len(b))-size)%termSize != 0 {
		return x, errors.New("the index is cut off")
	}

	x.rest = b[:size]
	x.terms = b[size:]
	for i := range len(x.terms) / termSize {
		if t := x.term(i); int(t&positionMask) >= n || (i > 0 && t <= x.term(i-1)) {
			return x, fmt.Errorf("term %d of the index is out of range or out of order", i)
		}
	}

	for at := range uint32(n) {
		if r := x.row(at); r.Start < 0 || r.Start > r.End || r.End > MaxBytes {
			return x, fmt.Errorf("row %d of the index is out of range", at)
		}
	}

	return x, nil
}

func (x *index) term(i int) Term { return Term(order.Uint64(x.terms[i*termSize:])) }

// first returns the place of the first number of the index that is at least t.
func (x *index) first(t Term) int {
	return sort.Search(len(x.terms)/termSize, func(i int) bool { return x.term(i) >= t })
}

// has reports whether the anchor at a position has a term.
func (x *index) has(at uint32, t Term) bool {
	i := x.first(t | Term(at))
	return i < len(x.terms)/termSize && x.term(i) == t|Term(at)
}

// appendFound appends the positions of the anchors with a term, in ascending order.
func (x *index) appendFound(found []uint32, t Term) []uint32 {
	n := len(x.terms) / termSize
	for i := x.first(t); i < n && x.term(i)&^positionMask == t; i++ {
		found = append(found, uint32(x.term(i)&positionMask))
	}

	return found
}
