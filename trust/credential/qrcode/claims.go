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
	HandleSize = 16 // the status handle
	KIDSize    = 8  // the key hint: the first bytes of the key id

	MaxAnchorLen     = 64  // as in trust lists; characters from [a-z0-9.-]
	MaxTypeLen       = 64  // visible ASCII
	MaxAuthorityLen  = 64  // visible ASCII
	MaxFields        = 16  // number of displayed fields
	MaxFieldNameLen  = 64  // UTF-8
	MaxFieldValueLen = 256 // UTF-8

	MaxChainLen        = 3       // number of embedded certificates
	MaxCertificateSize = 2 << 10 // one certificate's DER
)

// MaxPresentationLifetime is the maximum lifetime of a presentation code. Issuers should choose a
// few minutes.
const MaxPresentationLifetime = 24 * time.Hour

// maxTime is 9999-12-31T23:59:59Z, the latest trust.Time that can be formatted.
const maxTime = 253402300799

// Claims is the signed content of an HT1 code.
type Claims struct {
	IsPresentation bool           // a short-lived presentation code
	Province       trust.Province // the province whose trust list contains the anchor
	Anchor         string         // ID of the issuing anchor in that list
	Type           string         // 证照类型代码
	Authority      string         // 颁发机构代码
	Handle         [HandleSize]byte

	IssuedAt  trust.Time // required
	NotBefore trust.Time // zero means valid from IssuedAt
	// ExpiresAt is the last second of validity. Zero means no expiry (长期), which a presentation
	// code may not use.
	ExpiresAt trust.Time

	Fields []credential.Claim // displayed claims, in order; include as few as possible
}

// findProblem describes the first violated HT1 rule, or returns "". Encode and Decode share it, so
// they accept the same claims. It never quotes values, which are personal data.
func (c *Claims) findProblem() string {
	switch {
	case !c.Province.Valid():
		return "iss is not a province code"
	case !isAnchorID(c.Anchor):
		return fmt.Sprintf("the anchor ID must be 1 to %d characters from [a-z0-9.-]", MaxAnchorLen)
	case !isVisibleASCII(c.Type, MaxTypeLen):
		return fmt.Sprintf("the credential type must be 1 to %d visible ASCII characters", MaxTypeLen)
	case !isVisibleASCII(c.Authority, MaxAuthorityLen):
		return fmt.Sprintf("the authority must be 1 to %d visible ASCII characters", MaxAuthorityLen)
	case c.Handle == [HandleSize]byte{}:
		return "the handle is all zeros, must be random"
	case len(c.Fields) > MaxFields:
		return fmt.Sprintf("the code has %d fields, must have at most %d", len(c.Fields), MaxFields)
	}

	if problem := c.findTimeProblem(); problem != "" {
		return problem
	}

	for i, claim := range c.Fields {
		if !isDisplayableText(claim.Name, MaxFieldNameLen) {
			return fmt.Sprintf("the name of field %d must be 1 to %d bytes of plain text", i, MaxFieldNameLen)
		}

		if !isDisplayableText(claim.Value, MaxFieldValueLen) {
			return fmt.Sprintf("the value of field %d must be 1 to %d bytes of plain text", i, MaxFieldValueLen)
		}

		for _, earlierClaim := range c.Fields[:i] {
			if earlierClaim.Name == claim.Name {
				return fmt.Sprintf("field %d has the same name as an earlier field", i)
			}
		}
	}

	return ""
}

func (c *Claims) findTimeProblem() string {
	for _, t := range [...]trust.Time{c.IssuedAt, c.NotBefore, c.ExpiresAt} {
		if t < 0 || t > maxTime {
			return "a time is before 1970 or after 9999"
		}
	}

	switch {
	case c.IssuedAt.IsZero():
		return "iat is missing"
	case !c.ExpiresAt.IsZero() && c.ExpiresAt <= c.IssuedAt:
		return "exp must be after iat"
	case !c.ExpiresAt.IsZero() && c.ExpiresAt <= c.NotBefore:
		return "exp must be after nbf"
	case c.IsPresentation && c.ExpiresAt.IsZero():
		return "a presentation code must have exp"
	case c.IsPresentation && c.ExpiresAt.Sub(c.IssuedAt) > MaxPresentationLifetime:
		return fmt.Sprintf("a presentation code must not be valid for longer than %v", MaxPresentationLifetime)
	}

	return ""
}

// isDisplayableText reports whether s is safe to display: UTF-8 without control characters, line or
// paragraph separators, or bidirectional controls.
func isDisplayableText(s string, maxLen int) bool {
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

	return len(s) >= 1 && len(s) <= maxLen && utf8.ValidString(s)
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

// isAnchorID reports whether s consists of 1 to MaxAnchorLen characters from [a-z0-9.-].
func isAnchorID(s string) bool {
	for _, c := range []byte(s) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '-' {
			return false
		}
	}

	return len(s) >= 1 && len(s) <= MaxAnchorLen
}

// isVisibleASCII reports whether s consists of 1 to maxLen printable ASCII characters other than
// space.
func isVisibleASCII(s string, maxLen int) bool {
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' {
			return false
		}
	}

	return len(s) >= 1 && len(s) <= maxLen
}
