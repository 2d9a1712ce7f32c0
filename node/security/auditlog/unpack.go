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
	maxStoredBytes            = 3 * maxTextBytes // the size of a string in which sanitize replaced every byte
	maxTime        trust.Time = 253402300799     // the end of the year 9999
)

// An unpacker decodes the blocks of a segment in order. The zero value is ready.
type unpacker struct {
	stringTable []string // for the current run
	repacker    packer   // encodes each block again, so that only one encoding is accepted

	rest      []byte // the unread part of the block
	isCorrupt bool   // the run is unreadable from here on
}

// unpack returns the entries of a line's block. It returns nil if the block is not the output of
// pack, or if an earlier block of its run was missing or corrupt: a table with a gap would name the
// wrong client.
func (u *unpacker) unpack(line uint64, block []byte) (entries []Entry) {
	prevLine, n := binary.Uvarint(block)
	if n <= 0 || (prevLine != 0 && (prevLine != u.repacker.lastLine || u.repacker.isFull())) {
		return nil
	}

	if prevLine == 0 {
		*u = unpacker{}
	}

	var e Entry
	for u.rest = block[n:]; len(u.rest) > 0 && len(block)-len(u.rest) < targetBlockBytes && !u.isCorrupt; {
		e = u.readEntry(e.Time)
		entries = append(entries, e)
	}

	if repacked, _ := u.repacker.pack(line, entries); !u.require(entries != nil && bytes.Equal(repacked, block)) {
		return nil
	}

	return entries
}

// require marks the run as corrupt unless ok is true, and reports whether the run is still intact.
func (u *unpacker) require(ok bool) bool {
	u.isCorrupt = u.isCorrupt || !ok
	return !u.isCorrupt
}

func (u *unpacker) readEntry(prevTime trust.Time) (e Entry) {
	delta := u.readUvarint(2 * uint64(maxTime))
	e.Time = prevTime + trust.Time(delta>>1^-(delta&1)) // as binary.Varint
	u.require(e.Time >= 0 && e.Time <= maxTime)
	e.Action = u.readInterned()
	e.Outcome = u.readInterned()
	e.Who = u.readInterned()
	e.Role = u.readInterned()
	e.Office = u.readInterned()
	e.Request = u.readLiteral()
	e.Address = u.readPrefixed()
	countAndFlag := u.readUvarint(2*maxAboutItems + 1)
	e.Refused = countAndFlag%2 == 1
	for range countAndFlag / 2 {
		e.About = append(e.About, u.readPrefixed())
	}

	return e
}

func (u *unpacker) readPrefixed() string { return u.readInterned() + u.readLiteral() }

func (u *unpacker) readInterned() string {
	if n := u.readUvarint(uint64(len(u.stringTable))); n > 0 {
		return u.stringTable[n-1]
	}

	s := u.readLiteral()
	u.stringTable = append(u.stringTable, s)
	return s
}

func (u *unpacker) readLiteral() string {
	n := u.readUvarint(maxStoredBytes + 1)
	if n == 0 {
		return hex.EncodeToString(u.readBytes(len(trust.Digest{})))
	}

	s := string(u.readBytes(int(n - 1)))
	u.require(utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' }))
	return s
}

// readUvarint reads a number no greater than limit. It returns 0 if the run is corrupt.
func (u *unpacker) readUvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(u.rest)
	if !u.require(n > 0 && v <= limit) {
		return 0
	}

	u.rest = u.rest[n:]
	return v
}

func (u *unpacker) readBytes(n int) (b []byte) {
	if u.require(n <= len(u.rest)) {
		b = u.rest[:n]
		u.rest = u.rest[n:]
	}

	return b
}
