package sm2sig

import (
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// A Form is the encoding of a signature in a third-party structure.
type Form int

// Encodings seen in practice. Hutong's own formats accept only one encoding each: see Verify and
// VerifyRaw.
const (
	FormNone  Form = iota // not a signature
	FormDER               // SEQUENCE{r, s}, as in GB/T 35276
	FormRaw               // r ‖ s in 64 bytes
	FormLoose             // SEQUENCE{r, s} with missing sign bytes or extra leading zeros
)

// Normalize converts a signature from a certificate, seal or signed message to r ‖ s and reports its
// original form. Valid DER takes precedence. Any other value of exactly 64 bytes is treated as r ‖ s.
func Normalize(value []byte) (rs []byte, form Form) {
	var r, s, content cryptobyte.String
	input := cryptobyte.String(value)
	isSequence := input.ReadASN1(&content, asn1.SEQUENCE) && input.Empty() && content.ReadASN1(&r, asn1.INTEGER) &&
		content.ReadASN1(&s, asn1.INTEGER) && content.Empty()
	rs = make([]byte, RawSignatureSize)
	fits := isSequence && leftPad(rs[:RawSignatureSize/2], r) && leftPad(rs[RawSignatureSize/2:], s)
	switch {
	case fits && isMinimalPositiveInteger(r) && isMinimalPositiveInteger(s):
		return rs, FormDER
	case len(value) == RawSignatureSize:
		return value, FormRaw
	case fits:
		return rs, FormLoose
	}

	return nil, FormNone
}

// isMinimalPositiveInteger reports whether n is the content of a positive INTEGER in DER.
func isMinimalPositiveInteger(n []byte) bool {
	return len(n) > 0 && n[0] < 0x80 && (len(n) == 1 || n[0] != 0 || n[1] >= 0x80)
}

// leftPad right-aligns the unsigned integer n in dst and reports whether it fits.
func leftPad(dst, n []byte) bool {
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
