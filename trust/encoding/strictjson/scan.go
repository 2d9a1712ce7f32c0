package strictjson

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A scanner tokenizes one JSON text (RFC 8259) and tracks its path for errors.
type scanner struct {
	text  []byte
	pos   int
	path  []pathStep // the path to the value being read
	depth int        // the number of enclosing objects and lists

	isResponse   bool // the rules of UnmarshalResponse apply
	isRequest    bool // the rules of UnmarshalRequest apply
	isCoreFormat bool // the rules of UnmarshalCoreFormat apply

	valueCount, maxValues int // see ReadLimitedValue
}

// A pathStep is a field name or, if index ≥ 0, an array index.
type pathStep struct {
	name  []byte
	index int
}

// errorf returns an error with the path of the current value.
func (s *scanner) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", formatPath(s.path), fmt.Errorf(format, args...))
}

// syntaxErrorf returns a syntax error with the path and the byte offset.
func (s *scanner) syntaxErrorf(format string, args ...any) error {
	return fmt.Errorf("%s: %s (at byte %d)", formatPath(s.path), fmt.Sprintf(format, args...), s.pos)
}

// peek skips white space and returns the next byte without consuming it. It returns 0 at the end.
func (s *scanner) peek() byte {
	for ; s.pos < len(s.text); s.pos++ {
		switch c := s.text[s.pos]; c {
		case ' ', '\t', '\r', '\n':
		default:
			return c
		}
	}

	return 0
}

// consume consumes the next byte if it is c.
func (s *scanner) consume(c byte) bool {
	if s.peek() != c || c == 0 {
		return false
	}

	s.pos++
	return true
}

// expectEnd rejects trailing data.
func (s *scanner) expectEnd() error {
	s.peek()
	if s.pos < len(s.text) {
		return errors.New("unexpected text after the end of the value")
	}

	return nil
}

// peekKind returns the kind of the next value without consuming it.
func (s *scanner) peekKind() (Kind, error) {
	switch c := s.peek(); c {
	case '"':
		return String, nil
	case '{':
		return Object, nil
	case '[':
		return Array, nil
	case 't', 'f':
		return Boolean, nil
	case 'n':
		return Null, nil
	case '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		return Number, nil
	case 0:
		if s.pos == len(s.text) && len(s.path) == 0 {
			return 0, errors.New("no value")
		}
	}

	return 0, s.syntaxErrorf("expected a value")
}

// scanLiteral consumes true, false or null.
func (s *scanner) scanLiteral() (string, error) {
	for _, word := range []string{"true", "false", "null"} {
		if strings.HasPrefix(string(s.text[s.pos:min(len(s.text), s.pos+len(word))]), word) {
			s.pos += len(word)
			return word, nil
		}
	}

	return "", s.syntaxErrorf("expected a value")
}

// scanNumber consumes a number and returns its literal text.
func (s *scanner) scanNumber() (string, error) {
	start := s.pos
	skipDigits := func() (n int) {
		for ; s.pos < len(s.text) && '0' <= s.text[s.pos] && s.text[s.pos] <= '9'; s.pos++ {
			n++
		}

		return n
	}

	accept := func(set string) bool {
		if s.pos < len(s.text) && strings.IndexByte(set, s.text[s.pos]) >= 0 {
			s.pos++
			return true
		}

		return false
	}

	accept("-")
	ok := accept("0") || skipDigits() > 0
	if ok && accept(".") {
		ok = skipDigits() > 0
	}

	if ok && accept("eE") {
		accept("+-")
		ok = skipDigits() > 0
	}

	if !ok {
		return "", s.syntaxErrorf("expected a digit")
	}

	return string(s.text[start:s.pos]), nil
}

// scanString consumes a string and returns its decoded content. The result may alias the input.
func (s *scanner) scanString() ([]byte, error) {
	s.pos++            // the quotation mark
	var decoded []byte // the content before start; nil until the first escape
	for start := s.pos; s.pos < len(s.text); {
		switch c := s.text[s.pos]; {
		case c == '"':
			content := s.text[start:s.pos]
			if decoded != nil {
				content = append(decoded, content...)
			}

			if !utf8.Valid(content) {
				return nil, s.syntaxErrorf("invalid UTF-8")
			}

			s.pos++
			return content, nil
		case c == '\\':
			decoded = append(decoded, s.text[start:s.pos]...)
			r, err := s.scanEscape()
			if err != nil {
				return nil, err
			}

			decoded = utf8.AppendRune(decoded, r)
			start = s.pos
		case c < ' ':
			return nil, s.syntaxErrorf("unescaped control character in a string")
		default:
			s.pos++
		}
	}

	return nil, s.syntaxErrorf("unterminated string")
}

const (
	escapeLetters = `"\/bfnrt`
	escapedChars  = "\"\\/\b\f\n\r\t"
)

// scanEscape consumes one escape sequence or a surrogate pair.
func (s *scanner) scanEscape() (rune, error) {
	if s.pos+1 < len(s.text) {
		if i := strings.IndexByte(escapeLetters, s.text[s.pos+1]); i >= 0 {
			s.pos += 2
			return rune(escapedChars[i]), nil
		}
	}

	r, ok := s.scanUnicodeEscape()
	if !ok {
		return 0, s.syntaxErrorf("invalid escape sequence")
	}

	if !utf16.IsSurrogate(r) {
		return r, nil
	}

	low, ok := s.scanUnicodeEscape()
	if r = utf16.DecodeRune(r, low); !ok || r == utf8.RuneError {
		return 0, s.syntaxErrorf("incomplete surrogate pair")
	}

	return r, nil
}

// scanUnicodeEscape consumes \uXXXX.
func (s *scanner) scanUnicodeEscape() (rune, bool) {
	if s.pos+6 > len(s.text) || s.text[s.pos] != '\\' || s.text[s.pos+1] != 'u' {
		return 0, false
	}

	n, err := strconv.ParseUint(string(s.text[s.pos+2:s.pos+6]), 16, 16)
	if err != nil {
		return 0, false
	}

	s.pos += 6
	return rune(n), true
}

// forEachMember consumes an object. It calls read with each name, positioned at the value.
func (s *scanner) forEachMember(read func(name []byte) error) error {
	if err := s.openContainer(); err != nil {
		return err
	}

	for first := true; !s.consume('}'); first = false {
		if !first && !s.consume(',') {
			return s.syntaxErrorf("expected a comma or the end of the object")
		}

		if s.peek() != '"' {
			return s.syntaxErrorf("expected a field name")
		}

		name, err := s.scanString()
		if err != nil {
			return err
		}

		s.path = append(s.path, pathStep{name, -1})
		if !s.consume(':') {
			return s.syntaxErrorf("expected a colon")
		}

		if err := read(name); err != nil {
			return err
		}

		s.path = s.path[:len(s.path)-1]
	}

	s.depth--
	return nil
}

// forEachItem consumes an array and calls read at each item.
func (s *scanner) forEachItem(read func(i int) error) error {
	if err := s.openContainer(); err != nil {
		return err
	}

	for i := 0; !s.consume(']'); i++ {
		if i > 0 && !s.consume(',') {
			return s.syntaxErrorf("expected a comma or the end of the list")
		}

		s.path = append(s.path, pathStep{nil, i})
		if err := read(i); err != nil {
			return err
		}

		s.path = s.path[:len(s.path)-1]
	}

	s.depth--
	return nil
}

// openContainer consumes the opening bracket of an object or array.
func (s *scanner) openContainer() error {
	s.pos++
	s.depth++
	if s.depth > MaxDepth {
		return s.errorf("nesting exceeds %d levels", MaxDepth)
	}

	return nil
}
