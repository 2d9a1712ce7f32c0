package objects

import (
	"bytes"
	"strconv"

	"github.com/hutong-project/hutong/trust/budget"
)

// A scanner reads the syntax of 7.2 and 7.3.
type scanner struct {
	file           *File // charged for each value
	data           []byte
	pos            int
	maxPeekPos     int  // the farthest offset from which the scanner went back
	inObjectStream bool // data is an object stream, not the file
}

const whiteSpace = "\x00\t\n\f\r "

// The classes of characters.
const (
	classRegular = iota
	classSpace
	classDelimiter
)

var charClasses = func() (c [256]byte) {
	for _, b := range []byte(whiteSpace) {
		c[b] = classSpace
	}

	for _, b := range []byte("()<>[]{}/%") {
		c[b] = classDelimiter
	}

	return c
}()

func (s *scanner) syntaxError(expected string) error {
	if s.inObjectStream {
		return malformedError("an object stream of the PDF is corrupt: expected %s", expected)
	}

	return malformedError("the PDF is corrupt near offset %d: expected %s", s.pos, expected)
}

// skipSpace advances past white space and comments.
func (s *scanner) skipSpace() {
	for inComment := false; s.pos < len(s.data); s.pos++ {
		switch c := s.data[s.pos]; {
		case c == '%':
			inComment = true
		case c == '\r' || c == '\n':
			inComment = false
		case !inComment && charClasses[c] != classSpace:
			return
		}
	}
}

// readRegularChars reads regular characters.
func (s *scanner) readRegularChars() []byte {
	start := s.pos
	for s.pos < len(s.data) && charClasses[s.data[s.pos]] == classRegular {
		s.pos++
	}

	return s.data[start:s.pos]
}

// readWord reads a keyword or number. It is empty at a delimiter and at the end.
func (s *scanner) readWord() []byte {
	s.skipSpace()
	return s.readRegularChars()
}

// accept reads text if it comes next.
func (s *scanner) accept(text string) bool {
	s.skipSpace()
	found := len(s.data)-s.pos >= len(text) && string(s.data[s.pos:s.pos+len(text)]) == text
	if found {
		s.pos += len(text)
	}

	return found
}

// tryReadUnsigned reads an integer without a sign, up to maxUnsigned.
func (s *scanner) tryReadUnsigned() (int, bool) {
	s.skipSpace()
	start := s.pos
	n := int64(0)
	for ; s.pos < len(s.data) && s.data[s.pos]-'0' <= 9 && n <= maxUnsigned; s.pos++ {
		n = n*10 + int64(s.data[s.pos]-'0')
	}

	return int(n), s.pos > start && n <= maxUnsigned
}

func (s *scanner) readUnsigned() (int, error) {
	n, ok := s.tryReadUnsigned()
	if !ok {
		return 0, s.syntaxError("a number")
	}

	return n, nil
}

func (s *scanner) readUnsignedPair() (a, b int, err error) {
	if a, err = s.readUnsigned(); err != nil {
		return 0, 0, err
	}

	b, err = s.readUnsigned()
	return a, b, err
}

// readIndirectObject reads "1 0 obj" and the object. It stops at a stream's data, and does not
// require "endobj".
func (s *scanner) readIndirectObject() (ref Ref, o Object, err error) {
	if ref.Number, ref.Generation, err = s.readUnsignedPair(); err != nil || !s.accept("obj") {
		return ref, nil, s.syntaxError("an object")
	}

	o, err = s.readValue(0)
	if d, ok := o.(Dict); ok && s.accept("stream") {
		o = Stream{Dict: d, dataOffset: skipLineEnd(s.data, s.pos)}
	}

	return ref, o, err
}

// chargeValues accounts for n more values.
func (f *File) chargeValues(n int) error {
	if f.valueCount = min(f.valueCount+n, maxUnsigned); f.valueCount > MaxValues {
		return tooManyError("values", MaxValues)
	}

	return f.budget.Charge(n, budget.CostPerElement)
}

func (s *scanner) readValue(depth int) (Object, error) {
	if depth > MaxDepth {
		return nil, tooManyError("levels of nesting", MaxDepth)
	}

	if err := s.file.chargeValues(1); err != nil {
		return nil, err
	}

	switch {
	case s.accept("/"):
		return s.readName(), nil
	case s.accept("<<"):
		return s.readDict(depth)
	case s.accept("["):
		return s.readArray(depth)
	case s.accept("<"):
		return s.readString(true)
	case s.accept("("):
		return s.readString(false)
	}

	word := s.readRegularChars()
	switch string(word) {
	case "null":
		return nil, nil
	case "true", "false":
		return word[0] == 't', nil
	}

	if len(word) == 0 || len(bytes.TrimLeft(word, "+-.0123456789")) > 0 {
		return nil, s.syntaxError("a value")
	}

	n, err := strconv.ParseInt(string(word), 10, 64)
	if err != nil {
		return Real(word), nil //nolint:nilerr // any other number
	}

	numberEnd := s.pos
	if generation, ok := s.tryReadUnsigned(); ok && 0 <= n && n <= maxUnsigned && s.accept("R") {
		return Ref{int(n), generation}, nil
	}

	s.pos, s.maxPeekPos = numberEnd, max(s.maxPeekPos, s.pos)
	return n, nil
}

func (s *scanner) readArray(depth int) (Object, error) {
	array := Array{}
	for !s.accept("]") {
		o, err := s.readValue(depth + 1)
		if err != nil {
			return nil, err
		}

		array = append(array, o)
	}

	return array, nil
}

func (s *scanner) readDict(depth int) (Object, error) {
	d := Dict{entries: map[Name]Object{}}
	for !s.accept(">>") {
		if !s.accept("/") {
			return nil, s.syntaxError("a key")
		}

		key := s.readName()
		o, err := s.readValue(depth + 1)
		if err != nil {
			return nil, err
		}

		if _, exists := d.entries[key]; exists {
			d.hasRepeatedKey = true
		}

		d.entries[key] = o
	}

	return d, nil
}
