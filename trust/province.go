package trust

import (
	"fmt"
	"strings"
)

// A Province is the code of a member of the federation: a six-digit province-level GB/T 2260 code
// (310000; 100000 for the central bodies).
type Province string

// ParseProvince checks the form of a code. Only the national list says whether the province exists.
func ParseProvince(s string) (Province, error) {
	p := Province(s)
	if !p.Valid() {
		return "", fmt.Errorf("invalid province code %.20q: must be six digits ending in 0000", s)
	}

	return p, nil
}

// Valid reports whether p has the form of a code.
func (p Province) Valid() bool {
	return len(p) == 6 &&
		p[0] >= '1' &&
		p[0] <= '9' &&
		p[1] >= '0' &&
		p[1] <= '9' &&
		strings.HasSuffix(string(p), "0000")
}

// UnmarshalText reads a code as ParseProvince does.
func (p *Province) UnmarshalText(text []byte) error {
	q, err := ParseProvince(string(text))
	*p = q
	return err
}

// MarshalText returns the code.
func (p Province) MarshalText() ([]byte, error) { return []byte(p), nil }
