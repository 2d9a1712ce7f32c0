package objects

import (
	"bytes"
	"encoding/hex"
	"strings"
)

// name reads a name after its slash (7.3.5). A # without two digits stands for itself, as it did
// before PDF 1.2.
func (s *scanner) name() Name {
	written := s.run()
	if bytes.IndexByte(written, '#') < 0 {
		return Name(written)
	}

	name := make([]byte, 0, len(written))
	for i := 0; i < len(written); i++ {
		if written[i] == '#' && i+2 < len(written) {
			if longer, err := hex.AppendDecode(name, written[i+1:i+3]); err == nil {
				name = longer
				i = i + 2
				continue
			}
		}

		name = append(name, written[i])
	}

	return Name(name)
}

// text reads a string after its opening bracket (7.3.4).
func (s *scanner) text(isHex bool) (Object, error) {
	start := s.at - 1
	read := s.literal
	if isHex {
		read = s.hexadecimal
	}

	value, ok := read()
	switch {
	case !ok:
		return nil, s.want("a string")
	case s.contained:
		return String{Value: value, Hex: isHex}, nil
	}

	return String{Value: value, Hex: isHex, Start: start, End: s.at}, nil
}

func (s *scanner) hexadecimal() ([]byte, bool) {
	written, _, closed := bytes.Cut(s.data[s.at:], []byte(">"))
	s.at += len(written)
	if !closed {
		return nil, false
	}

	s.at++
	if value, err := hex.AppendDecode(nil, written); err == nil {
		return value, true
	}

	digits := make([]byte, 0, len(written)+1)
	for _, c := range written {
		if classes[c] != space {
			digits = append(digits, c)
		}
	}

	if len(digits)%2 != 0 {
		digits = append(digits, '0')
	}

	n, err := hex.Decode(digits, digits)
	return digits[:n], err == nil
}

func (s *scanner) literal() ([]byte, bool) {
	var value []byte
	for open := 1; s.at < len(s.data); {
		c := s.data[s.at]
		s.at++
		switch c {
		case '\\':
			value = s.escape(value)
			continue
		case '\r':
			c = '\n'
			s.at = afterLineEnd(s.data, s.at-1)
		case '(':
			open++
		case ')':
			open--
			if open == 0 {
				return value, true
			}
		}

		value = append(value, c)
	}

	return nil, false
}

// escape reads what follows a backslash and appends its meaning to value.
func (s *scanner) escape(value []byte) []byte {
	from := s.at
	if s.at = afterLineEnd(s.data, from); s.at > from || s.at == len(s.data) {
		return value
	}

	var c byte
	for ; s.at < min(from+3, len(s.data)) && s.data[s.at]-'0' <= 7; s.at++ {
		c = c<<3 | (s.data[s.at] - '0')
	}

	if s.at == from {
		c = s.data[s.at]
		s.at++
		if i := strings.IndexByte("nrtbf", c); i >= 0 {
			c = "\n\r\t\b\f"[i]
		}
	}

	return append(value, c)
}
