package auditlog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
)

const (
	maxStored            = 3 * maxText  // bytes of a string in which clip replaced every byte
	maxTime   trust.Time = 253402300799 // the end of the year 9999
)

// An unpacker decodes the blocks of a segment in order. The zero value is ready.
type unpacker struct {
	texts []string // the table of the run
	again packer   // encodes each block again, so that only one encoding is accepted

	rest []byte // of the block
	bad  bool   // the run is unreadable from here on
}

// unpack returns the entries of a line's block. It returns nil if the block is not the output of
// pack, or if an earlier block of its run was missing or bad: a table with a gap would name the
// wrong client.
func (u *unpacker) unpack(line uint64, block []byte) (entries []Entry) {
	previous, n := binary.Uvarint(block)
	if n <= 0 || (previous != 0 && (previous != u.again.line || u.again.full())) {
		return nil
	}

	if previous == 0 {
		*u = unpacker{}
	}

	var e Entry
	for u.rest = block[n:]; len(u.rest) > 0 && len(block)-len(u.rest) < blockBytes && !u.bad; {
		e = u.entry(e.Time)
		entries = append(entries, e)
	}

	if same, _ := u.again.pack(line, entries); !u.require(entries != nil && bytes.Equal(same, block)) {
		return nil
	}

	return entries
}

// require notes a fault unless ok, and reports whether the run has none so far.
func (u *unpacker) require(ok bool) bool {
	u.bad = u.bad || !ok
	return !u.bad
}

func (u *unpacker) entry(previous trust.Time) (e Entry) {
	step := u.number(2 * uint64(maxTime))
	e.Time = previous + trust.Time(step>>1^-(step&1)) // as binary.Varint
	u.require(e.Time >= 0 && e.Time <= maxTime)
	e.Action = u.text()
	e.Outcome = u.text()
	e.Who = u.text()
	e.Role = u.text()
	e.Office = u.text()
	e.Request = u.value()
	e.Address = u.pair()
	shape := u.number(2*maxAbout + 1)
	e.Refused = shape%2 == 1
	for range shape / 2 {
		e.About = append(e.About, u.pair())
	}

	return e
}

func (u *unpacker) pair() string { return u.text() + u.value() }

func (u *unpacker) text() string {
	if n := u.number(uint64(len(u.texts))); n > 0 {
		return u.texts[n-1]
	}

	s := u.value()
	u.texts = append(u.texts, s)
	return s
}

func (u *unpacker) value() string {
	n := u.number(maxStored + 1)
	if n == 0 {
		return hex.EncodeToString(u.take(len(trust.Digest{})))
	}

	s := string(u.take(int(n - 1)))
	u.require(utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' }))
	return s
}

// number returns 0 after a fault.
func (u *unpacker) number(limit uint64) uint64 {
	v, n := binary.Uvarint(u.rest)
	if !u.require(n > 0 && v <= limit) {
		return 0
	}

	u.rest = u.rest[n:]
	return v
}

func (u *unpacker) take(n int) (b []byte) {
	if u.require(n <= len(u.rest)) {
		b = u.rest[:n]
		u.rest = u.rest[n:]
	}

	return b
}
