package objects

import (
	"bytes"
	"encoding/hex"
	"strings"
)

// readName reads a name after its slash (7.3.5). A # without two digits stands for itself, as it
// did before PDF 1.2.
func (s *scanner) readName() Name {
	raw := s.readRegularChars()
	if bytes.IndexByte(raw, '#') < 0 {
		return Name(raw)
	}

	name := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] == '#' && i+2 < len(raw) {
			if decoded, err := hex.AppendDecode(name, raw[i+1:i+3]); err == nil {
				name = decoded
				i += 2
				continue
			}
		}

		name = append(name, raw[i])
	}

	return Name(name)
}

// readString reads a string after its opening bracket (7.3.4).
func (s *scanner) readString(isHex bool) (Object, error) {
	start := s.pos - 1
	read := s.readLiteralString
	if isHex {
		read = s.readHexString
	}

	value, ok := read()
	switch {
	case !ok:
		return nil, s.syntaxError("a string")
	case s.inObjectStream:
		return String{Value: value, Hex: isHex}, nil
	}

	return String{Value: value, Hex: isHex, Start: start, End: s.pos}, nil
}

func (s *scanner) readHexString() ([]byte, bool) {
	raw, _, closed := bytes.Cut(s.data[s.pos:], []byte(">"))
	s.pos += len(raw)
	if !closed {
		return nil, false
	}

	s.pos++
	if value, err := hex.AppendDecode(nil, raw); err == nil {
		return value, true
	}

	digits := make([]byte, 0, len(raw)+1)
	for _, c := range raw {
		if charClasses[c] != classSpace {
			digits = append(digits, c)
		}
	}

	if len(digits)%2 != 0 {
		digits = append(digits, '0')
	}

	n, err := hex.Decode(digits, digits)
	return digits[:n], err == nil
}

func (s *scanner) readLiteralString() ([]byte, bool) {
	var value []byte
	for depth := 1; s.pos < len(s.data); {
		c := s.data[s.pos]
		s.pos++
		switch c {
		case '\\':
			value = s.appendEscape(value)
			continue
		case '\r':
			c = '\n'
			s.pos = skipLineEnd(s.data, s.pos-1)
		case '(':
			depth++
		case ')':
			depth--
			if depth == 0 {
				return value, true
			}
		}

		value = append(value, c)
	}

	return nil, false
}

// appendEscape reads what follows a backslash and appends its meaning to value.
func (s *scanner) appendEscape(value []byte) []byte {
	start := s.pos
	if s.pos = skipLineEnd(s.data, start); s.pos > start || s.pos == len(s.data) {
		return value
	}

	var c byte
	for ; s.pos < min(start+3, len(s.data)) && s.data[s.pos]-'0' <= 7; s.pos++ {
		c = c<<3 | (s.data[s.pos] - '0')
	}

	if s.pos == start {
		c = s.data[s.pos]
		s.pos++
		if i := strings.IndexByte("nrtbf", c); i >= 0 {
			c = "\n\r\t\b\f"[i]
		}
	}

	return append(value, c)
}
