package qrcode

import (
	"fmt"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
)

// Limits on HT1 claims, in bytes unless noted.
const (
	HandleSize = 16 // of the status handle
	KIDSize    = 8  // of the key hint: the first bytes of the key id

	MaxAnchor     = 64  // as in trust lists; of [a-z0-9.-]
	MaxType       = 64  // of visible ASCII
	MaxAuthority  = 64  // of visible ASCII
	MaxFields     = 16  // face claims
	MaxFieldName  = 64  // of UTF-8
	MaxFieldValue = 256 // of UTF-8

	MaxChain       = 3       // certificates carried
	MaxCertificate = 2 << 10 // of one certificate's DER
)

// MaxPresentation is the maximum lifetime of a presentation code. Issuers should choose a few minutes.
const MaxPresentation = 24 * time.Hour

// maxTime is 9999-12-31T23:59:59Z, the latest trust.Time that can be formatted.
const maxTime = 253402300799

// Claims is the signed content of an HT1 code.
type Claims struct {
	Presentation bool           // a short-lived presentation code
	Province     trust.Province // the province whose trust list contains the anchor
	Anchor       string         // ID of the issuing anchor in that list
	Type         string         // 证照类型代码
	Authority    string         // 颁发机构代码
	Handle       [HandleSize]byte

	Issued    trust.Time // required
	NotBefore trust.Time // zero: valid from Issued on
	Expires   trust.Time // the last second of validity; zero: 长期, for credentials only

	Fields []credential.Claim // displayed claims, in order; include as few as possible
}

// fault describes the first violated HT1 rule, or returns "". Encode and Decode share it, so they
// accept the same claims. It never quotes values, which are personal data.
func (c *Claims) fault() string {
	switch {
	case !c.Province.Valid():
		return "iss is not a province code"
	case !isAnchorID(c.Anchor):
		return fmt.Sprintf("the anchor id is not 1 to %d of [a-z0-9.-]", MaxAnchor)
	case !isVisibleASCII(c.Type, MaxType):
		return fmt.Sprintf("the credential type is not 1 to %d visible ASCII characters", MaxType)
	case !isVisibleASCII(c.Authority, MaxAuthority):
		return fmt.Sprintf("the authority is not 1 to %d visible ASCII characters", MaxAuthority)
	case c.Handle == [HandleSize]byte{}:
		return "the handle is all zero, not random"
	case len(c.Fields) > MaxFields:
		return fmt.Sprintf("%d face claims, at most %d", len(c.Fields), MaxFields)
	}

	if fault := c.timeFault(); fault != "" {
		return fault
	}

	for i, claim := range c.Fields {
		if !isFieldText(claim.Name, MaxFieldName) {
			return fmt.Sprintf("the name of face claim %d is not 1 to %d bytes of plain text", i, MaxFieldName)
		}

		if !isFieldText(claim.Value, MaxFieldValue) {
			return fmt.Sprintf("the value of face claim %d is not 1 to %d bytes of plain text", i, MaxFieldValue)
		}

		for _, before := range c.Fields[:i] {
			if before.Name == claim.Name {
				return fmt.Sprintf("face claim %d has the name of an earlier one", i)
			}
		}
	}

	return ""
}

func (c *Claims) timeFault() string {
	for _, t := range [...]trust.Time{c.Issued, c.NotBefore, c.Expires} {
		if t < 0 || t > maxTime {
			return "a time is before 1970 or after 9999"
		}
	}

	switch {
	case c.Issued.IsZero():
		return "iat is missing"
	case !c.Expires.IsZero() && c.Expires <= c.Issued:
		return "exp is not after iat"
	case !c.Expires.IsZero() && c.Expires <= c.NotBefore:
		return "exp is not after nbf"
	case c.Presentation && c.Expires.IsZero():
		return "a presentation code has no exp"
	case c.Presentation && c.Expires.Sub(c.Issued) > MaxPresentation:
		return fmt.Sprintf("a presentation code is valid for longer than %v", MaxPresentation)
	}

	return ""
}

// isFieldText reports whether s is safe to display: UTF-8 without control characters, line or
// paragraph separators, or bidirectional controls.
func isFieldText(s string, most int) bool {
	for _, c := range s {
		if c < 0x80 {
			if c < ' ' || c == 0x7F {
				return false
			}

			continue
		}

		if unicode.IsControl(c) || altersLayout(c) {
			return false
		}
	}

	return len(s) >= 1 && len(s) <= most && utf8.ValidString(s)
}

func altersLayout(c rune) bool {
	switch {
	case c == 0x2028 || c == 0x2029: // line, paragraph separator
		return true
	case c >= 0x202A && c <= 0x202E: // embeddings and overrides
		return true
	case c >= 0x2066 && c <= 0x2069: // isolates
		return true
	}

	return false
}

// isAnchorID reports whether s consists of 1 to MaxAnchor characters from [a-z0-9.-].
func isAnchorID(s string) bool {
	for _, c := range []byte(s) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '-' {
			return false
		}
	}

	return len(s) >= 1 && len(s) <= MaxAnchor
}

// isVisibleASCII reports whether s consists of 1 to limit printable ASCII characters other than space.
func isVisibleASCII(s string, limit int) bool {
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' {
			return false
		}
	}

	return len(s) >= 1 && len(s) <= limit
}
