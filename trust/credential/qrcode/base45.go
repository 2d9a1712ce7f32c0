package qrcode

// base45Alphabet is the alphabet of RFC 9285, which is also that of the QR alphanumeric mode.
const base45Alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"

// notBase45 marks a byte outside the alphabet in base45Values.
const notBase45 = 0xFF

var base45Values = func() (values [256]byte) {
	for i := range values {
		values[i] = notBase45
	}

	for i, c := range []byte(base45Alphabet) {
		values[c] = byte(i)
	}

	return values
}()

// appendBase45Decoded decodes s and appends the result. It rejects characters outside the alphabet, a
// single trailing character and out-of-range groups, so each byte string has exactly one encoding.
func appendBase45Decoded(dst []byte, s string) ([]byte, error) {
	if len(s)%3 == 1 {
		return dst, stageErrorf(StageBase45, "invalid length of %d characters: one is left over", len(s))
	}

	i := 0
	for ; i+3 <= len(s); i += 3 {
		a := base45Values[s[i]]
		b := base45Values[s[i+1]]
		c := base45Values[s[i+2]]
		if a == notBase45 || b == notBase45 || c == notBase45 {
			return dst, base45CharacterError(s, i)
		}

		value := uint(a) + 45*uint(b) + 45*45*uint(c)
		if value > 0xFFFF {
			return dst, stageErrorf(StageBase45, "the group at character %d decodes to %d, which exceeds 65535",
				i, value)
		}

		dst = append(dst, byte(value>>8), byte(value))
	}

	if i < len(s) {
		a := base45Values[s[i]]
		b := base45Values[s[i+1]]
		if a == notBase45 || b == notBase45 {
			return dst, base45CharacterError(s, i)
		}

		value := uint(a) + 45*uint(b)
		if value > 0xFF {
			return dst, stageErrorf(StageBase45, "the last group decodes to %d, which exceeds 255", value)
		}

		dst = append(dst, byte(value))
	}

	return dst, nil
}

func base45CharacterError(s string, pos int) error {
	for base45Values[s[pos]] != notBase45 {
		pos++
	}

	return stageErrorf(StageBase45, "byte %#02x at character %d is not in the alphabet", s[pos], pos)
}

// appendBase45Encoded appends the base45 text of data.
func appendBase45Encoded(dst, data []byte) []byte {
	for ; len(data) >= 2; data = data[2:] {
		value := uint(data[0])<<8 | uint(data[1])
		dst = append(dst, base45Alphabet[value%45], base45Alphabet[value/45%45], base45Alphabet[value/(45*45)])
	}

	if len(data) == 1 {
		value := uint(data[0])
		dst = append(dst, base45Alphabet[value%45], base45Alphabet[value/45])
	}

	return dst
}
