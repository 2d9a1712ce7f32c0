package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// VerbatimPrefix marks an identifier that an authority has issued even though it violates GB/T
// 36904. Without the prefix such a text is probably a mistake, and an event about it would not
// apply to any credential.
const VerbatimPrefix = "verbatim:"

// Canonical returns the canonical spelling of a licence identifier: with upper-case ASCII letters,
// with its root, and without VerbatimPrefix. It validates nothing; see Check.
func Canonical(text string) string {
	text = toUpperASCII(strings.TrimPrefix(text, VerbatimPrefix))
	if strings.Count(text, ".") == 4 { // type, issuer, serial, version and check character
		return RootOID + "." + text
	}

	return text
}

// toUpperASCII capitalises a to z, and no other letter.
func toUpperASCII(text string) string {
	for i := range len(text) {
		if text[i] >= 'a' { // nearly no identifier has such a byte, and strings.Map is slow
			return strings.Map(toUpperASCIIRune, text)
		}
	}

	return text
}

func toUpperASCIIRune(r rune) rune {
	if 'a' <= r && r <= 'z' {
		return r - ('a' - 'A')
	}

	return r
}

// Check returns a Malformed refusal unless text is a spelling of a licence identifier, a complete
// local Name, or VerbatimPrefix followed by 1 to 256 visible ASCII characters. The error does not
// quote text.
func Check(text string) error {
	if rest, isVerbatim := strings.CutPrefix(text, VerbatimPrefix); isVerbatim {
		if rest == "" ||
			len(rest) > maxLicenceLength ||
			strings.ContainsFunc(rest, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return trust.Refuse(trust.Malformed, "identifier: must be 1 to %d visible ASCII characters",
				maxLicenceLength)
		}

		return nil
	}

	name, err := ParseName(Canonical(text))
	if err == errInvalidLocalName || (err == nil && name.Issuer == "") {
		return errInvalidLocalName
	}

	if refusedErr, ok := err.(*RefusedError); ok {
		return trust.Refuse(trust.Malformed,
			"identifier: %s; expected a 证照标识 such as %s.TYPE.ISSUER.SERIAL.001.CHECK, not the printed 证照编号",
			refusedErr.Defect, RootOID)
	}

	return nil
}
