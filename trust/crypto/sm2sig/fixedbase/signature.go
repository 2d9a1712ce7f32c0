package fixedbase

// maxDERSize is the length of the longest signature in DER: both integers with a leading zero byte.
const maxDERSize = 72

// A Signature is a parsed signature with r and s in [1, n−1]. The zero value never verifies.
type Signature struct{ r, s scalar }

// ParseDER parses a canonical DER SEQUENCE of the INTEGERs r and s. It returns false for other
// input and for integers outside [1, n−1].
func ParseDER(der []byte) (sig Signature, ok bool) {
	if len(der) < 2 || len(der) > maxDERSize || der[0] != 0x30 || int(der[1]) != len(der)-2 {
		return Signature{}, false
	}

	r, rest, ok := readInteger(der[2:])
	if !ok {
		return Signature{}, false
	}

	s, rest, ok := readInteger(rest)
	if !ok || len(rest) != 0 {
		return Signature{}, false
	}

	return Signature{r, s}, true
}

// readInteger reads one INTEGER in [1, n−1] and also returns what follows it.
func readInteger(in []byte) (x scalar, rest []byte, ok bool) {
	if len(in) < 3 || in[0] != 0x02 {
		return x, nil, false
	}

	size := int(in[1])
	if size < 1 || size > 33 || len(in) < 2+size {
		return x, nil, false
	}

	value := in[2 : 2+size]
	rest = in[2+size:]
	switch {
	case value[0]&0x80 != 0: // negative
		return x, nil, false
	case value[0] == 0 && size > 1: // a leading zero is allowed only if the next bit is set
		if value[1]&0x80 == 0 {
			return x, nil, false
		}

		value = value[1:]
	}

	if len(value) > 32 {
		return x, nil, false
	}

	var buf [32]byte
	copy(buf[32-len(value):], value)
	x, ok = scalarFromBytes(buf[:])
	return x, rest, ok && !x.isZero()
}

// ParseRaw reads r ‖ s, 32 bytes each, big-endian. It returns false for any other length and for
// integers outside [1, n−1].
func ParseRaw(rs []byte) (sig Signature, ok bool) {
	if len(rs) != 64 {
		return Signature{}, false
	}

	r, okR := scalarFromBytes(rs[:32])
	s, okS := scalarFromBytes(rs[32:])
	if !okR || !okS || r.isZero() || s.isZero() {
		return Signature{}, false
	}

	return Signature{r, s}, true
}
