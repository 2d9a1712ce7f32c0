package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// localPrefix starts a local name, which identifies a licence by its province's own number, such as
// the license_code of 广东.
const localPrefix = "LOCAL:"

// A Name is one of the two names of a licence: its identifier, or LOCAL:TYPE:ISSUER:NUMBER. The
// type and the issuer are part of a local name because numbers repeat among them. The zero value
// means none. A local name finds a licence in a store, and has no status in the log. See
// docs/reference/stores.md.
type Name struct {
	Type   string
	Issuer string // empty only in a local name whose requester did not specify the issuer
	text   string
}

// LocalName returns the text of a local name, without the spaces that databases add as padding. It
// validates nothing; see ParseName.
func LocalName(typeCode, issuer, number string) string {
	return Canonical(
		localPrefix + strings.TrimSpace(typeCode) + ":" + strings.TrimSpace(issuer) + ":" + strings.TrimSpace(number),
	)
}

// IsLocalName reports whether text is written as a local name, well-formed or not. Text that
// follows VerbatimPrefix is never a local name, because it comes from a credential's identifier
// field (证照标识).
func IsLocalName(text string) bool {
	return len(text) >= len(localPrefix) && strings.EqualFold(text[:len(localPrefix)], localPrefix)
}

// ParseName parses an identifier or a local name in its Canonical spelling. The error does not
// quote text.
func ParseName(text string) (Name, error) {
	rest, isLocal := strings.CutPrefix(text, localPrefix)
	if !isLocal {
		l, _, err := ParseLicence(text)
		if err != nil {
			return Name{}, err
		}

		return Name{l.Type, l.Issuer, text}, nil
	}

	const alphabet = characters.Digits + characters.Upper
	parts := strings.Split(rest, ":")
	if len(parts) != 3 ||
		len(parts[0]) != typeCodeLength ||
		!characters.ConsistsOf(parts[0], alphabet, typeCodeLength) ||
		(parts[1] != "" && !characters.ConsistsOf(parts[1], alphabet, maxIssuerLength)) ||
		!characters.ConsistsOf(parts[2], alphabet+"-_/", maxSerialLength) {
		return Name{}, errInvalidLocalName
	}

	return Name{parts[0], parts[1], text}, nil
}

var errInvalidLocalName = trust.Refuse(trust.Malformed,
	"identifier: must be LOCAL:TYPE:ISSUER:NUMBER with a type code, the issuer's credit code, and 1 to 64 letters, digits or -_/")

// Text returns the name. It may identify a person.
func (n Name) Text() string { return n.text }

// String returns the name without its number, for logs and messages.
func (n Name) String() string { return n.Type + " " + n.Issuer }

// LocalNumber returns the number of a local name, and "" for an identifier.
func (n Name) LocalNumber() string {
	if !strings.HasPrefix(n.text, localPrefix) {
		return ""
	}

	return n.text[strings.LastIndexByte(n.text, ':')+1:]
}
