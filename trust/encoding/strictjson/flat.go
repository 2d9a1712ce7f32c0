package strictjson

import (
	"errors"
	"strings"
)

var errNotObject = errors.New("reading JSON: expected an object")

// ReadFlatObject parses an object like ReadValue and appends its fields to dst. It is ten times
// faster for objects that contain only unescaped strings, integers and booleans. Other input falls
// back to ReadValue, so the results are identical. Any value but an object is an error.
func ReadFlatObject(data []byte, dst []Member) ([]Member, error) {
	text := string(data) // shared by all names and strings
	if members, ok := readPlainObject(text, dst); ok {
		return members, nil
	}

	v, err := ReadValue(data)
	if err != nil {
		return dst, err
	}

	if v.Kind != Object {
		return dst, errNotObject
	}

	return append(dst, v.Members...), nil
}

// maxFastPathFields limits the fields on the fast path, whose duplicate check is quadratic.
const maxFastPathFields = 32

// readPlainObject is the fast path. It allows at most one space after a colon or a comma and
// reports false for any other input.
func readPlainObject(text string, dst []Member) (members []Member, ok bool) {
	rest, ok := strings.CutPrefix(text, "{")
	if !ok || rest == "}" {
		return dst, false
	}

	members = dst
	for {
		var m Member
		if m.Name, rest, ok = readPlainString(rest); !ok {
			return dst, false
		}

		if len(members)-len(dst) == maxFastPathFields {
			return dst, false
		}

		for i := len(dst); i < len(members); i++ {
			if members[i].Name == m.Name {
				return dst, false
			}
		}

		if rest, ok = strings.CutPrefix(rest, ":"); !ok {
			return dst, false
		}

		if m.Value, rest, ok = readPlainValue(strings.TrimPrefix(rest, " ")); !ok || rest == "" {
			return dst, false
		}

		members = append(members, m)
		if rest == "}" {
			return members, true
		}

		if rest[0] != ',' {
			return dst, false
		}

		rest = strings.TrimPrefix(rest[1:], " ")
	}
}

func readPlainValue(s string) (v Value, rest string, ok bool) {
	switch {
	case strings.HasPrefix(s, `"`):
		v.Kind = String
		v.Text, rest, ok = readPlainString(s)
		return v, rest, ok
	case strings.HasPrefix(s, "true"):
		return Value{Kind: Boolean, Text: s[:4]}, s[4:], true
	case strings.HasPrefix(s, "false"):
		return Value{Kind: Boolean, Text: s[:5]}, s[5:], true
	}

	n := 0
	for n < len(s) && '0' <= s[n] && s[n] <= '9' {
		n++
	}

	if n == 0 || n == len(s) || (s[0] == '0' && n > 1) || (s[n] != ',' && s[n] != '}') {
		return v, s, false
	}

	return Value{Kind: Number, Text: s[:n]}, s[n:], true
}

// readPlainString reads a string of visible ASCII characters and spaces without escapes.
func readPlainString(s string) (text, rest string, ok bool) {
	if s == "" || s[0] != '"' {
		return "", s, false
	}

	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return s[1:i], s[i+1:], true
		case c < ' ' || c > '~' || c == '\\':
			return "", s, false
		}
	}

	return "", s, false
}
