package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// Verbatim precedes an identifier that an authority has issued although it breaks GB/T 36904. Without
// the prefix such a text is probably a mistake, and an event about it would reach no credential.
const Verbatim = "verbatim:"

// Canonical returns the one spelling of a licence identifier: with upper-case ASCII letters, with
// its root, and without Verbatim. It validates nothing; see Check.
func Canonical(text string) string {
	text = strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r - ('a' - 'A')
		}

		return r
	}, strings.TrimPrefix(text, Verbatim))
	if strings.Count(text, ".") == 4 { // type, issuer, serial, version and check character
		return Root + "." + text
	}

	return text
}

// Check returns a Malformed refusal unless text is a spelling of a licence identifier, a whole
// local Name, or Verbatim and 1 to 256 visible ASCII characters. The error does not quote text.
func Check(text string) error {
	if rest, marked := strings.CutPrefix(text, Verbatim); marked {
		if rest == "" ||
			len(rest) > maxLicence ||
			strings.ContainsFunc(rest, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return trust.Refuse(trust.Malformed, "identifier: want 1 to %d visible ASCII characters", maxLicence)
		}

		return nil
	}

	name, err := ParseName(Canonical(text))
	if err == errLocal || (err == nil && name.Issuer == "") {
		return errLocal
	}

	if refused, ok := err.(*RefusedError); ok {
		return trust.Refuse(
			trust.Malformed,
			"identifier: %s; want a 证照标识 such as %s.TYPE.ISSUER.SERIAL.001.CHECK, not the printed 证照编号",
			refused.Defect, Root,
		)
	}

	return nil
}
