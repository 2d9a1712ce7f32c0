package objects

import (
	"bytes"
	"strconv"

	"github.com/hutong-project/hutong/trust/budget"
)

// A scanner reads the syntax of 7.2 and 7.3.
type scanner struct {
	file      *File // pays for values
	data      []byte
	at        int
	peeked    int  // the farthest offset from which the scanner went back
	contained bool // data is an object stream, not the file
}

const whiteSpace = "\x00\t\n\f\r "

// The classes of characters.
const (
	regular = iota
	space
	delimiter
)

var classes = func() (c [256]byte) {
	for _, b := range []byte(whiteSpace) {
		c[b] = space
	}

	for _, b := range []byte("()<>[]{}/%") {
		c[b] = delimiter
	}

	return c
}()

func (s *scanner) want(what string) error {
	if s.contained {
		return malformed("an object stream of the PDF is damaged: want %s", what)
	}

	return malformed("the PDF is damaged near offset %d: want %s", s.at, what)
}

// skip passes white space and comments.
func (s *scanner) skip() {
	for comment := false; s.at < len(s.data); s.at++ {
		switch c := s.data[s.at]; {
		case c == '%':
			comment = true
		case c == '\r' || c == '\n':
			comment = false
		case !comment && classes[c] != space:
			return
		}
	}
}

// run reads regular characters.
func (s *scanner) run() []byte {
	from := s.at
	for s.at < len(s.data) && classes[s.data[s.at]] == regular {
		s.at++
	}

	return s.data[from:s.at]
}

// word reads a keyword or number. It is empty at a delimiter and at the end.
func (s *scanner) word() []byte {
	s.skip()
	return s.run()
}

// accept reads text if it comes next.
func (s *scanner) accept(text string) bool {
	s.skip()
	found := len(s.data)-s.at >= len(text) && string(s.data[s.at:s.at+len(text)]) == text
	if found {
		s.at += len(text)
	}

	return found
}

// digits reads an integer without a sign, up to maxCount.
func (s *scanner) digits() (int, bool) {
	s.skip()
	from := s.at
	n := int64(0)
	for ; s.at < len(s.data) && s.data[s.at]-'0' <= 9 && n <= maxCount; s.at++ {
		n = n*10 + int64(s.data[s.at]-'0')
	}

	return int(n), s.at > from && n <= maxCount
}

func (s *scanner) count() (int, error) {
	n, ok := s.digits()
	if !ok {
		return 0, s.want("a number")
	}

	return n, nil
}

func (s *scanner) pair() (a, b int, err error) {
	if a, err = s.count(); err == nil {
		b, err = s.count()
	}

	return a, b, err
}

// indirect reads "1 0 obj" and the object. It stops at a stream's data, and does not require "endobj".
func (s *scanner) indirect() (ref Ref, o Object, err error) {
	if ref.Number, ref.Generation, err = s.pair(); err != nil || !s.accept("obj") {
		return ref, nil, s.want("an object")
	}

	o, err = s.value(0)
	if d, ok := o.(Dict); ok && s.accept("stream") {
		o = Stream{Dict: d, start: afterLineEnd(s.data, s.at)}
	}

	return ref, o, err
}

// spendValues accounts for n more values.
func (f *File) spendValues(n int) error {
	if f.valueCount = min(f.valueCount+n, maxCount); f.valueCount > MaxValues {
		return tooMany("values", MaxValues)
	}

	return f.budget.Charge(n, budget.Element)
}

func (s *scanner) value(depth int) (Object, error) {
	if depth > MaxDepth {
		return nil, tooMany("levels of nesting", MaxDepth)
	}

	if err := s.file.spendValues(1); err != nil {
		return nil, err
	}

	switch {
	case s.accept("/"):
		return s.name(), nil
	case s.accept("<<"):
		return s.dict(depth)
	case s.accept("["):
		return s.array(depth)
	case s.accept("<"):
		return s.text(true)
	case s.accept("("):
		return s.text(false)
	}

	word := s.run()
	switch string(word) {
	case "null":
		return nil, nil
	case "true", "false":
		return word[0] == 't', nil
	}

	if len(word) == 0 || len(bytes.TrimLeft(word, "+-.0123456789")) > 0 {
		return nil, s.want("a value")
	}

	n, err := strconv.ParseInt(string(word), 10, 64)
	if err != nil {
		return Real(word), nil //nolint:nilerr // any other number
	}

	after := s.at
	if generation, ok := s.digits(); ok && 0 <= n && n <= maxCount && s.accept("R") {
		return Ref{int(n), generation}, nil
	}

	s.at, s.peeked = after, max(s.peeked, s.at)
	return n, nil
}

func (s *scanner) array(depth int) (Object, error) {
	array := Array{}
	for !s.accept("]") {
		o, err := s.value(depth + 1)
		if err != nil {
			return nil, err
		}

		array = append(array, o)
	}

	return array, nil
}

func (s *scanner) dict(depth int) (Object, error) {
	d := Dict{entries: map[Name]Object{}}
	for !s.accept(">>") {
		if !s.accept("/") {
			return nil, s.want("a key")
		}

		key := s.name()
		o, err := s.value(depth + 1)
		if err != nil {
			return nil, err
		}

		if _, seen := d.entries[key]; seen {
			d.repeated = true
		}

		d.entries[key] = o
	}

	return d, nil
}
