package qrcode

import (
	"fmt"
	"math"
	"unicode/utf8"
)

// CBOR major types (RFC 8949 section 3.1).
const (
	majorUint   = 0
	majorNegInt = 1
	majorBytes  = 2
	majorText   = 3
	majorArray  = 4
	majorMap    = 5
	majorTag    = 6
)

// A cborReader reads expected items in sequence from deterministic CBOR (RFC 8949 section 4.2.1).
// It requires minimal heads and rejects indefinite lengths, floats and simple values. The caller
// requests map keys in order. HT1 has only one encoding, so this is shorter and faster than
// decoding generically and comparing a re-encoding.
//
// After the first error, the problem field describes it and all reads return zero values.
type cborReader struct {
	data    []byte
	text    string // data as a string, so that all strings share one allocation
	pos     int
	problem string
}

func (r *cborReader) failf(format string, args ...any) {
	if r.problem == "" {
		r.problem = fmt.Sprintf(format, args...)
	}
}

// readHead reads an item's head of the given major type and returns its argument.
func (r *cborReader) readHead(major byte, itemName string) uint64 {
	if r.problem != "" {
		return 0
	}

	if r.pos >= len(r.data) {
		r.failf("%s is missing", itemName)
		return 0
	}

	initialByte := r.data[r.pos]
	if initialByte>>5 != major {
		r.failf("%s has CBOR major type %d, expected %d", itemName, initialByte>>5, major)
		return 0
	}

	additionalInfo := initialByte & 0x1F
	if additionalInfo < 24 {
		r.pos++
		return uint64(additionalInfo)
	}

	if additionalInfo > 27 {
		r.failf("%s has invalid additional information %d (reserved, or indefinite length)", itemName, additionalInfo)
		return 0
	}

	argumentSize := 1 << (additionalInfo - 24) // bytes of argument: 1, 2, 4, 8
	if len(r.data)-r.pos-1 < argumentSize {
		r.failf("%s is truncated", itemName)
		return 0
	}

	var value uint64
	for _, b := range r.data[r.pos+1 : r.pos+1+argumentSize] {
		value = value<<8 | uint64(b)
	}

	// The head must be minimal: the argument must not fit the next smaller size.
	if (argumentSize == 1 && value < 24) || (argumentSize > 1 && value>>(argumentSize*4) == 0) {
		r.failf("%s is not encoded in the shortest form", itemName)
		return 0
	}

	r.pos += 1 + argumentSize
	return value
}

// nextHasMajorType reports whether the next item has the major type.
func (r *cborReader) nextHasMajorType(major byte) bool {
	return r.problem == "" && r.pos < len(r.data) && r.data[r.pos]>>5 == major
}

// readCount reads the head of an array or map with a size in [minCount, maxCount].
func (r *cborReader) readCount(major byte, minCount, maxCount int, itemName string) int {
	n := r.readHead(major, itemName)
	if r.problem == "" && (n < uint64(minCount) || n > uint64(maxCount)) {
		r.failf("%s has %d entries, must have %d to %d", itemName, n, minCount, maxCount)
		return 0
	}

	return int(n)
}

// expectHead reads a head whose argument must be want, such as a tag, a key or a version.
func (r *cborReader) expectHead(major byte, want uint64, itemName string) {
	if got := r.readHead(major, itemName); r.problem == "" && got != want {
		r.failf("%s is %d, expected %d", itemName, got, want)
	}
}

// readPositiveInt reads an unsigned integer in [1, maxValue].
func (r *cborReader) readPositiveInt(maxValue int64, itemName string) int64 {
	n := r.readHead(majorUint, itemName)
	if r.problem == "" && (n == 0 || n > uint64(maxValue)) {
		r.failf("%s must be between 1 and %d", itemName, maxValue)
		return 0
	}

	return int64(n)
}

// readSpan reads a byte or text string with a length in [minLen, maxLen] and returns its offsets.
func (r *cborReader) readSpan(major byte, minLen, maxLen int, itemName string) (start, end int) {
	n := r.readHead(major, itemName)
	if r.problem != "" {
		return 0, 0
	}

	if n > math.MaxInt32 || int(n) > len(r.data)-r.pos {
		r.failf("%s is truncated", itemName)
		return 0, 0
	}

	if int(n) < minLen || int(n) > maxLen {
		r.failf("%s has %d bytes, must have %d to %d", itemName, n, minLen, maxLen)
		return 0, 0
	}

	start = r.pos
	r.pos += int(n)
	return start, r.pos
}

// readBytes reads a byte string. The result aliases r.data.
func (r *cborReader) readBytes(minLen, maxLen int, itemName string) []byte {
	start, end := r.readSpan(majorBytes, minLen, maxLen, itemName)
	return r.data[start:end:end]
}

// readString reads a text string of valid UTF-8 from r.text.
func (r *cborReader) readString(minLen, maxLen int, itemName string) string {
	start, end := r.readSpan(majorText, minLen, maxLen, itemName)
	s := r.text[start:end]
	if !utf8.ValidString(s) {
		r.failf("%s is not valid UTF-8", itemName)
		return ""
	}

	return s
}

// expectEnd fails if any input is left.
func (r *cborReader) expectEnd(itemName string) {
	if r.problem == "" && r.pos < len(r.data) {
		r.failf("unexpected data: %d bytes after %s", len(r.data)-r.pos, itemName)
	}
}

// appendCBORHead appends the shortest head of a major type and argument.
func appendCBORHead(dst []byte, major byte, n int) []byte {
	major <<= 5
	switch {
	case n < 24:
		return append(dst, major|byte(n))
	case n < 1<<8:
		return append(dst, major|24, byte(n))
	default: // no part of a code reaches 2^16 bytes
		return append(dst, major|25, byte(n>>8), byte(n))
	}
}
