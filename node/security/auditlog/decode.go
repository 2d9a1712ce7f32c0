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
	maxStoredTextBytes            = 3 * maxTextBytes // the size of a string in which sanitize replaced every byte
	maxTime            trust.Time = 253402300799     // the end of the year 9999
)

// A blockDecoder decodes the blocks of a segment in order. The zero value is ready.
type blockDecoder struct {
	stringTable []string     // for the current run
	reencoder   blockEncoder // encodes each block again, so that only one encoding is accepted

	rest      []byte // the unread part of the block
	isCorrupt bool   // the run is unreadable from here on
}

// decodeBlock returns the entries of a line's block. It returns nil if the block is not the output
// of encodeBlock, or if an earlier block of its run was missing or corrupt: a table with a gap
// would name the wrong client.
func (d *blockDecoder) decodeBlock(lineNumber uint64, block []byte) (entries []Entry) {
	prevLine, n := binary.Uvarint(block)
	if n <= 0 {
		return nil
	}

	continuesBlock := prevLine != 0
	if continuesBlock && (prevLine != d.reencoder.lastLine || d.reencoder.isFull()) {
		return nil
	}

	if prevLine == 0 {
		*d = blockDecoder{}
	}

	var e Entry
	for d.rest = block[n:]; len(d.rest) > 0 && len(block)-len(d.rest) < targetBlockBytes && !d.isCorrupt; {
		e = d.readEntry(e.Time)
		entries = append(entries, e)
	}

	reencoded, _ := d.reencoder.encodeBlock(lineNumber, entries)
	if !d.require(entries != nil && bytes.Equal(reencoded, block)) {
		return nil
	}

	return entries
}

// require marks the run as corrupt unless ok is true, and reports whether the run is still intact.
func (d *blockDecoder) require(ok bool) bool {
	d.isCorrupt = d.isCorrupt || !ok
	return !d.isCorrupt
}

func (d *blockDecoder) readEntry(prevTime trust.Time) (e Entry) {
	delta := d.readUvarint(2 * uint64(maxTime))
	e.Time = prevTime + trust.Time(delta>>1^-(delta&1)) // as binary.Varint
	d.require(e.Time >= 0 && e.Time <= maxTime)
	e.Action = d.readInterned()
	e.Outcome = d.readInterned()
	e.Who = d.readInterned()
	e.Role = d.readInterned()
	e.Office = d.readInterned()
	e.Request = d.readLiteral()
	e.Address = d.readPrefixed()
	countAndFlag := d.readUvarint(2*maxAboutItems + 1)
	e.Refused = countAndFlag%2 == 1
	for range countAndFlag / 2 {
		e.About = append(e.About, d.readPrefixed())
	}

	return e
}

func (d *blockDecoder) readPrefixed() string { return d.readInterned() + d.readLiteral() }

func (d *blockDecoder) readInterned() string {
	if n := d.readUvarint(uint64(len(d.stringTable))); n > 0 {
		return d.stringTable[n-1]
	}

	s := d.readLiteral()
	d.stringTable = append(d.stringTable, s)
	return s
}

func (d *blockDecoder) readLiteral() string {
	n := d.readUvarint(maxStoredTextBytes + 1)
	if n == 0 {
		return hex.EncodeToString(d.readBytes(len(trust.Digest{})))
	}

	s := string(d.readBytes(int(n - 1)))
	d.require(utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' }))
	return s
}

// readUvarint reads a number no greater than limit. It returns 0 if the run is corrupt.
func (d *blockDecoder) readUvarint(limit uint64) uint64 {
	v, n := binary.Uvarint(d.rest)
	if !d.require(n > 0 && v <= limit) {
		return 0
	}

	d.rest = d.rest[n:]
	return v
}

func (d *blockDecoder) readBytes(n int) (b []byte) {
	if d.require(n <= len(d.rest)) {
		b = d.rest[:n]
		d.rest = d.rest[n:]
	}

	return b
}
