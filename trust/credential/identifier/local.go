package identifier

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// localPrefix starts the name of a licence by its province's own number, such as the license_code
// of 广东.
const localPrefix = "LOCAL:"

// A Name is one of the two names of a licence: its identifier, or LOCAL:TYPE:ISSUER:NUMBER. The
// type and the issuer are part of a local name because numbers repeat among them. The zero value
// means none. A local name finds a licence in a store, and has no status in the log. See
// docs/operate/stores.md.
type Name struct {
	Type   string
	Issuer string // empty only in a local name that a requester left open
	text   string
}

// LocalName returns the text of a local name, without the blanks with which databases pad. It
// validates nothing; see ParseName.
func LocalName(kind, issuer, number string) string {
	return Canonical(
		localPrefix + strings.TrimSpace(kind) + ":" + strings.TrimSpace(issuer) + ":" + strings.TrimSpace(number),
	)
}

// IsLocal reports whether text is written as a local name, well-formed or not. A text after
// Verbatim is none: it stands in a credential's field for the 证照标识.
func IsLocal(text string) bool {
	return len(text) >= len(localPrefix) && strings.EqualFold(text[:len(localPrefix)], localPrefix)
}

// ParseName parses an identifier or a local name in its Canonical spelling. The error does not
// quote text.
func ParseName(text string) (Name, error) {
	rest, local := strings.CutPrefix(text, localPrefix)
	if !local {
		l, _, err := ParseLicence(text)
		if err != nil {
			return Name{}, err
		}

		return Name{l.Type, l.Issuer, text}, nil
	}

	const alphabet = characters.Digits + characters.Upper
	p := strings.Split(rest, ":")
	if len(p) != 3 ||
		len(p[0]) != typeLength ||
		!characters.Only(p[0], alphabet, typeLength) ||
		(p[1] != "" && !characters.Only(p[1], alphabet, maxIssuer)) ||
		!characters.Only(p[2], alphabet+"-_/", maxSerial) {
		return Name{}, errLocal
	}

	return Name{p[0], p[1], text}, nil
}

var errLocal = trust.Refuse(
	trust.Malformed,
	"identifier: want LOCAL:TYPE:ISSUER:NUMBER with a type code, the issuer's credit code, and 1 to 64 letters, digits or -_/",
)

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
