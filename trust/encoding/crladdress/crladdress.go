// Package crladdress parses the addresses at which CAs publish their CRLs, as certificates name
// them in their CRL distribution points: LDAP URLs (RFC 4516) and HTTP URLs.
//
// Real certificates violate both syntaxes, and rejecting their addresses would leave their
// revocations unknown. The package therefore accepts any letter case, unescaped spaces and Chinese,
// and HTTP URLs in LDAP's syntax (docs/formats/crl.md). It fetches nothing.
package crladdress

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// MaxBytes is the length limit of an address.
const MaxBytes = 512

// An Address says where a CRL is. At least one of URL and LDAP is set. With both, the server may
// speak either protocol.
type Address struct {
	HostPort string // HOST:PORT in lower case, with the scheme's default port if the address has none
	URL      string // for an HTTP request, escaped as RFC 3986 requires
	IsLDAP   bool
	DN       string // the LDAP entry (RFC 4514), in UTF-8; empty for the root of the directory
}

var defaultPorts = map[string]string{"ldap": "389", "http": "80", "https": "443"}

// Parse reads an ldap, http or https address. It ignores the attributes, scope and filter of an
// LDAP URL, because the entry alone identifies the CRL.
func Parse(s string) (Address, error) {
	if len(s) > MaxBytes {
		return Address{}, fmt.Errorf("the address has %d bytes, must have at most %d", len(s), MaxBytes)
	}

	if _, found := characters.FindUnprintable(s); found || !utf8.ValidString(s) {
		return Address{}, errors.New("the address has unprintable characters")
	}

	scheme, rest, _ := strings.Cut(strings.Trim(s, " "), "://")
	if scheme = toLowerASCII(scheme); defaultPorts[scheme] == "" {
		return Address{}, errors.New("the address must start with ldap://, http:// or https://")
	}

	hostEnd := strings.IndexAny(rest+"/", "/?")
	host := toLowerASCII(rest[:hostEnd])
	rest = strings.TrimPrefix(rest[hostEnd:], "/")
	if !characters.IsHTTPSURL("https://" + host) {
		return Address{}, errors.New("the address must have a host name or an IP address, an optional port and no user name")
	}

	addr := Address{HostPort: host}
	if strings.LastIndexByte(host, ':') <= strings.LastIndexByte(host, ']') {
		addr.HostPort += ":" + defaultPorts[scheme]
	}

	path, _, _ := strings.Cut(rest, "?")
	dn, ok := charset.Decode(unescape(path, '%'))
	_, hasUnprintable := characters.FindUnprintable(dn)
	rdns := splitDN(dn)
	isDN := ok && !hasUnprintable && rdns != nil
	if scheme != "ldap" {
		addr.URL = scheme + "://" + host + "/" + percentEncode(rest)
		isDN = isDN && scheme == "http" && len(rdns) > 1
	} else if !isDN && path != "" {
		return Address{}, errors.New("expected the name of an LDAP entry after the host, such as cn=crl1,o=CA,c=CN")
	}

	if addr.IsLDAP = isDN || scheme == "ldap"; addr.IsLDAP {
		addr.DN = dn
	}

	return addr, nil
}

// A Point identifies a distribution point, however an address or a certificate spells it.
// docs/formats/crl.md specifies it.
type Point string

// IsDirectoryEntry reports whether p is an entry of a directory, and not a file on a server.
func (p Point) IsDirectoryEntry() bool { return !strings.Contains(string(p), "//") }

// Point returns the distribution point that a names. The point of an LDAP entry is the same on
// every server.
func (a Address) Point() Point {
	if a.DN != "" {
		return PointOfDN(a.DN)
	}

	_, rest, _ := strings.Cut(a.URL, "://")
	_, rest, _ = strings.Cut(rest, "/")
	return Point("//" + a.HostPort + "/" + string(unescape(rest, '%')))
}

// PointOf returns the distribution point of a URI. A URI that Parse refuses is its own point.
func PointOf(uri string) Point {
	a, err := Parse(uri)
	if err != nil {
		return Point(uri)
	}

	return a.Point()
}

// PointOfDN returns the distribution point with a distinguished name. CAs write the parts of a name
// in either order, so it sorts them.
func PointOfDN(dn string) Point {
	rdns := splitDN(dn)
	slices.Sort(rdns)
	return Point(strings.Join(rdns, "\x00"))
}

// DescendantAddress returns the address of the entry dn on a's server. It reports false unless a is
// an LDAP address of an entry above dn.
func (a Address) DescendantAddress(dn string) (string, bool) {
	baseRDNs := splitDN(a.DN)
	entryRDNs := splitDN(dn)
	if a.URL != "" || len(entryRDNs) <= len(baseRDNs) ||
		!slices.Equal(baseRDNs, entryRDNs[len(entryRDNs)-len(baseRDNs):]) {
		return "", false
	}

	return "ldap://" + a.HostPort + "/" + strings.NewReplacer("%", "%25", "?", "%3F").Replace(dn), true
}

// splitDN returns the parts of a distinguished name as type=value: unescaped, in lower case, with
// single spaces between words. It returns nil if dn is not such a name.
func splitDN(dn string) (rdns []string) {
	for start, i := 0, 0; i <= len(dn); i++ {
		switch {
		case i+1 < len(dn) && dn[i] == '\\':
			i++
		case i < len(dn) && dn[i] == '=':
			i += quotedLength(dn[i+1:])
		case i == len(dn) || dn[i] == ',':
			attrType, value, ok := strings.Cut(dn[start:i], "=")
			attrType = strings.Trim(attrType, " ")
			if !ok || !characters.ConsistsOf(attrType, characters.Alphanumeric+".-", MaxBytes) {
				return nil
			}

			if n := quotedLength(value); n > 0 {
				value = value[strings.IndexByte(value, '"')+1:n-1] + value[n:]
			}

			words := strings.FieldsFunc(string(unescape(value, '\\')), func(r rune) bool { return r == ' ' })
			rdns = append(rdns, toLowerASCII(attrType+"="+strings.Join(words, " ")))
			start = i + 1
		}
	}

	return rdns
}

// quotedLength returns the length of s up to and including the closing quote if s starts with a
// quoted value, and 0 otherwise. Such a value may contain commas (RFC 2253, 4).
func quotedLength(s string) int {
	rest, ok := strings.CutPrefix(strings.TrimLeft(s, " "), `"`)
	for i := len(s) - len(rest); ok && i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}

	return 0
}

// unescape decodes each escapeChar that is followed by two hexadecimal digits. Without the digits,
// a backslash quotes the next byte, and a percent sign is kept.
func unescape(s string, escapeChar byte) []byte {
	var out []byte
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == escapeChar && i+1 < len(s) {
			if n, ok := parseHexByte(s[i+1:]); ok {
				c = n
				i += 2
			} else if escapeChar == '\\' {
				c = s[i+1]
				i++
			}
		}

		out = append(out, c)
	}

	return out
}

func parseHexByte(s string) (byte, bool) {
	n, err := strconv.ParseUint(s[:min(2, len(s))], 16, 8)
	return byte(n), err == nil && len(s) >= 2
}

// percentEncode percent-encodes the bytes that a path and a query must not contain. It keeps
// existing escapes.
func percentEncode(s string) string {
	var b strings.Builder
	for i := range len(s) {
		_, hexFollows := parseHexByte(s[i+1:])
		if (s[i] == '%' && hexFollows) || strings.IndexByte(characters.Alphanumeric+"/?:@!$&'()*+,;=-._~", s[i]) >= 0 {
			b.WriteByte(s[i])
		} else {
			fmt.Fprintf(&b, "%%%02X", s[i])
		}
	}

	return b.String()
}

// toLowerASCII changes only ASCII letters, so all builds agree.
func toLowerASCII(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}

	return string(b)
}
