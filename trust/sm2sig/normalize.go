package sm2sig

import (
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// A Form is how a structure that others made carries a signature.
type Form int

// The forms that occur. Whatever this project makes or names by its digest is taken in one form alone: Verify, VerifyRaw.
const (
	FormNone  Form = iota // no signature at all
	FormDER               // SEQUENCE{r, s}, as GB/T 35276 has it
	FormRaw               // r ‖ s in 64 bytes
	FormLoose             // SEQUENCE{r, s} whose integers lack their sign byte, or have zeros in front
)

// Carried returns a signature as certificates, seals and signed messages carry it in the form that VerifyRaw takes, and how
// it was carried. What is DER is DER; of the rest, what has exactly 64 bytes is r ‖ s.
func Normalize(value []byte) (rs []byte, form Form) {
	var r, s, content cryptobyte.String
	input := cryptobyte.String(value)
	isSequence := input.ReadASN1(&content, asn1.SEQUENCE) && input.Empty() && content.ReadASN1(&r, asn1.INTEGER) &&
		content.ReadASN1(&s, asn1.INTEGER) && content.Empty()
	rs = make([]byte, RawSize)
	fits := isSequence && pad(rs[:RawSize/2], r) && pad(rs[RawSize/2:], s)
	switch {
	case fits && isShortest(r) && isShortest(s):
		return rs, FormDER
	case len(value) == RawSize:
		return value, FormRaw
	case fits:
		return rs, FormLoose
	}
	return nil, FormNone
}

// isShortest reports whether n is the content of a positive INTEGER in DER.
func isShortest(n []byte) bool {
	return len(n) > 0 && n[0] < 0x80 && (len(n) == 1 || n[0] != 0 || n[1] >= 0x80)
}

// pad writes n, read as positive, into dst.
func pad(dst, n []byte) bool {
	if len(n) == 0 {
		return false
	}
	for len(n) > 0 && n[0] == 0 {
		n = n[1:]
	}
	if len(n) > len(dst) {
		return false
	}
	copy(dst[len(dst)-len(n):], n)
	return true
}
