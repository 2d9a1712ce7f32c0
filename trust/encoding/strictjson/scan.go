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
	at    int
	path  []step // to the value that is being read
	depth int    // objects and lists around it

	response bool // the rules of UnmarshalResponse apply
	request  bool // those of UnmarshalRequest apply
	core     bool // those of UnmarshalCore apply
}

// A step is a field name or, if index ≥ 0, an array index.
type step struct {
	name  []byte
	index int
}

// errorf returns an error with the path of the current value.
func (s *scanner) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", pathOf(s.path), fmt.Errorf(format, args...))
}

// syntax returns a syntax error with the path and the byte offset.
func (s *scanner) syntax(format string, args ...any) error {
	return fmt.Errorf("%s: %s (at byte %d)", pathOf(s.path), fmt.Sprintf(format, args...), s.at)
}

// next skips white space and returns the next byte without consuming it. It returns 0 at the end.
func (s *scanner) next() byte {
	for ; s.at < len(s.text); s.at++ {
		switch c := s.text[s.at]; c {
		case ' ', '\t', '\r', '\n':
		default:
			return c
		}
	}

	return 0
}

// take consumes the next byte if it is c.
func (s *scanner) take(c byte) bool {
	if s.next() != c || c == 0 {
		return false
	}

	s.at++
	return true
}

// end rejects trailing data.
func (s *scanner) end() error {
	s.next()
	if s.at < len(s.text) {
		return errors.New("text after the end of the value")
	}

	return nil
}

// kind returns the kind of the next value without consuming it.
func (s *scanner) kind() (Kind, error) {
	switch c := s.next(); c {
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
		if s.at == len(s.text) && len(s.path) == 0 {
			return 0, errors.New("no value")
		}
	}

	return 0, s.syntax("want a value")
}

// word consumes true, false or null.
func (s *scanner) word() (string, error) {
	for _, word := range []string{"true", "false", "null"} {
		if strings.HasPrefix(string(s.text[s.at:min(len(s.text), s.at+len(word))]), word) {
			s.at += len(word)
			return word, nil
		}
	}

	return "", s.syntax("want a value")
}

// number consumes a number and returns its literal text.
func (s *scanner) number() (string, error) {
	start := s.at
	digits := func() (n int) {
		for ; s.at < len(s.text) && '0' <= s.text[s.at] && s.text[s.at] <= '9'; s.at++ {
			n++
		}

		return n
	}

	has := func(set string) bool {
		if s.at < len(s.text) && strings.IndexByte(set, s.text[s.at]) >= 0 {
			s.at++
			return true
		}

		return false
	}

	has("-")
	ok := has("0") || digits() > 0
	if ok && has(".") {
		ok = digits() > 0
	}

	if ok && has("eE") {
		has("+-")
		ok = digits() > 0
	}

	if !ok {
		return "", s.syntax("want a digit")
	}

	return string(s.text[start:s.at]), nil
}

// chars consumes a string and returns its decoded content. The result may alias the input.
func (s *scanner) chars() ([]byte, error) {
	s.at++             // the quotation mark
	var decoded []byte // the content before start; nil until the first escape
	for start := s.at; s.at < len(s.text); {
		switch c := s.text[s.at]; {
		case c == '"':
			content := s.text[start:s.at]
			if decoded != nil {
				content = append(decoded, content...)
			}

			if !utf8.Valid(content) {
				return nil, s.syntax("bad UTF-8")
			}

			s.at++
			return content, nil
		case c == '\\':
			decoded = append(decoded, s.text[start:s.at]...)
			r, err := s.escape()
			if err != nil {
				return nil, err
			}

			decoded = utf8.AppendRune(decoded, r)
			start = s.at
		case c < ' ':
			return nil, s.syntax("control character in a string")
		default:
			s.at++
		}
	}

	return nil, s.syntax("the text ends inside a string")
}

const (
	escapes = `"\/bfnrt`
	escaped = "\"\\/\b\f\n\r\t"
)

// escape consumes one escape sequence or a surrogate pair.
func (s *scanner) escape() (rune, error) {
	if s.at+1 < len(s.text) {
		if i := strings.IndexByte(escapes, s.text[s.at+1]); i >= 0 {
			s.at += 2
			return rune(escaped[i]), nil
		}
	}

	r, ok := s.unit()
	if !ok {
		return 0, s.syntax("unknown escape")
	}

	if !utf16.IsSurrogate(r) {
		return r, nil
	}

	low, ok := s.unit()
	if r = utf16.DecodeRune(r, low); !ok || r == utf8.RuneError {
		return 0, s.syntax("half a surrogate pair")
	}

	return r, nil
}

// unit consumes \uXXXX.
func (s *scanner) unit() (rune, bool) {
	if s.at+6 > len(s.text) || s.text[s.at] != '\\' || s.text[s.at+1] != 'u' {
		return 0, false
	}

	n, err := strconv.ParseUint(string(s.text[s.at+2:s.at+6]), 16, 16)
	if err != nil {
		return 0, false
	}

	s.at += 6
	return rune(n), true
}

// eachMember consumes an object. It calls read with each name, positioned at the value.
func (s *scanner) eachMember(read func(name []byte) error) error {
	if err := s.open(); err != nil {
		return err
	}

	for first := true; !s.take('}'); first = false {
		if !first && !s.take(',') {
			return s.syntax("want a comma or the end of the object")
		}

		if s.next() != '"' {
			return s.syntax("want a field name")
		}

		name, err := s.chars()
		if err != nil {
			return err
		}

		s.path = append(s.path, step{name, -1})
		if !s.take(':') {
			return s.syntax("want a colon")
		}

		if err := read(name); err != nil {
			return err
		}

		s.path = s.path[:len(s.path)-1]
	}

	s.depth--
	return nil
}

// eachItem consumes an array and calls read at each item.
func (s *scanner) eachItem(read func(i int) error) error {
	if err := s.open(); err != nil {
		return err
	}

	for i := 0; !s.take(']'); i++ {
		if i > 0 && !s.take(',') {
			return s.syntax("want a comma or the end of the list")
		}

		s.path = append(s.path, step{nil, i})
		if err := read(i); err != nil {
			return err
		}

		s.path = s.path[:len(s.path)-1]
	}

	s.depth--
	return nil
}

// open consumes the opening bracket of an object or array.
func (s *scanner) open() error {
	s.at++
	s.depth++
	if s.depth > MaxDepth {
		return s.errorf("more than %d levels", MaxDepth)
	}

	return nil
}
