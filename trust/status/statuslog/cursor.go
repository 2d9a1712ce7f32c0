package statuslog

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
)

// Major types in the first byte of a data item, and the two booleans (RFC 8949, section 3).
const (
	majorUnsigned = iota << 5
	majorNegative
	majorBytes
	majorText
	majorArray
	majorMap
	majorTag

	cborFalse = 0xf4
	cborTrue  = 0xf5
)

// A cborCursor reads deterministic CBOR (RFC 8949, section 4.2.1) without copying it. A failure is
// sticky and makes all results meaningless.
type cborCursor struct {
	input  []byte
	pos    int
	failed bool
}

func (c *cborCursor) require(ok bool) {
	if !ok {
		c.failed = true
	}
}

// isFullyRead reports whether the cursor has read all of its input without a failure.
func (c *cborCursor) isFullyRead() bool { return !c.failed && c.pos == len(c.input) }

// accept consumes the next byte if it is b.
func (c *cborCursor) accept(b byte) bool {
	if c.pos == len(c.input) || c.input[c.pos] != b {
		return false
	}

	c.pos++
	return true
}

// expect consumes the byte b. Map keys below 24 are single bytes.
func (c *cborCursor) expect(b byte) *cborCursor {
	c.require(c.accept(b))
	return c
}

// readArgument reads the header of a data item. The argument must have its shortest form and be at
// most limit.
func (c *cborCursor) readArgument(major byte, limit uint64) uint64 {
	var n, minValue uint64
	size := 0
	if b := c.input[c.pos:]; len(b) > 0 {
		switch info := b[0] ^ major; {
		case info < 24:
			n = uint64(info)
			size = 1
		case info == 24 && len(b) >= 2:
			n = uint64(b[1])
			minValue = 24
			size = 2
		case info == 25 && len(b) >= 3:
			n = uint64(binary.BigEndian.Uint16(b[1:]))
			minValue = 1 << 8
			size = 3
		case info == 26 && len(b) >= 5:
			n = uint64(binary.BigEndian.Uint32(b[1:]))
			minValue = 1 << 16
			size = 5
		case info == 27 && len(b) >= 9:
			n = binary.BigEndian.Uint64(b[1:])
			minValue = 1 << 32
			size = 9
		}
	}

	if size == 0 || n < minValue || n > limit {
		c.failed = true
		return 0
	}

	c.pos += size
	return n
}

func (c *cborCursor) readUint() uint64 { return c.readArgument(majorUnsigned, math.MaxUint64) }

func (c *cborCursor) readInt() int64 {
	if c.pos < len(c.input) && c.input[c.pos] >= majorNegative {
		return -1 - int64(c.readArgument(majorNegative, math.MaxInt64))
	}

	return int64(c.readArgument(majorUnsigned, math.MaxInt64))
}

// readBytes returns the content of a byte string or text string, as a subslice of the input.
func (c *cborCursor) readBytes(major byte) []byte {
	n := int(c.readArgument(major, uint64(len(c.input))))
	if n > len(c.input)-c.pos {
		c.failed = true
		return nil
	}

	c.pos += n
	return c.input[c.pos-n : c.pos : c.pos]
}

// readText reads a non-empty text string. It allocates only if the text differs from reusableText.
func (c *cborCursor) readText(reusableText string) string {
	b := c.readBytes(majorText)
	c.require(len(b) > 0)
	if string(b) == reusableText {
		return reusableText
	}

	c.require(utf8.Valid(b))
	return string(b)
}

func (c *cborCursor) readHash() (h [trust.HashSize]byte) {
	b := c.readBytes(majorBytes)
	if len(b) != len(h) {
		c.failed = true
		return h
	}

	return [trust.HashSize]byte(b)
}

// appendCBORHeader appends the shortest header of a data item.
func appendCBORHeader(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n < 1<<8:
		return append(b, major|24, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}

	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}
