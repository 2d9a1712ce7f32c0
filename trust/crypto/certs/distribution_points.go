package certs

import (
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/charset"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// maxPointNames limits the names of each kind that are read from one extension. Real certificates
// have up to four.
const maxPointNames = 16

// distributionPointNames are the names of distribution points (RFC 5280, 4.2.1.13).
type distributionPointNames struct {
	uris, dirNames []string
	uriGroupEnds   []int // for each point with URIs, the index in uris at which its URIs end
}

// CRLAddresses returns the distinct URIs of cRLDistributionPoints and then of freshestCRL (RFC
// 5280, 4.2.1.15), in order and as written, but in UTF-8. They may be unusable; see
// crladdress.Parse. It omits points that serve only some reasons or another issuer's CRL.
//
// A directoryName has no server, so it is not an address by itself. But if an LDAP URI names only a
// server and a base, such as ldap://host/c=cn, and a directoryName lies below that base, the result
// has the address of that entry instead.
func (c *Certificate) CRLAddresses() (addresses []string) {
	for _, uri := range append(
		readDistributionPoints(c.rawCRLDistributionPoints, c.RawIssuer).uris,
		readDistributionPoints(c.rawFreshestCRL, c.RawIssuer).uris...,
	) {
		if !slices.Contains(addresses, uri) {
			addresses = append(addresses, uri)
		}
	}

	return addresses
}

// CRLPoints returns the distribution points that cRLDistributionPoints names, by URI or by
// directoryName.
func (c *Certificate) CRLPoints() []crladdress.Point {
	return readDistributionPoints(c.rawCRLDistributionPoints, c.RawIssuer).points()
}

// CRLAddressGroups returns the addresses of cRLDistributionPoints, grouped by DistributionPoint.
// The addresses in a group serve the same CRL (RFC 5280, 4.2.1.13). Another group may serve a copy
// of that CRL, or its delta CRL.
func (c *Certificate) CRLAddressGroups() (groups [][]string) {
	names := readDistributionPoints(c.rawCRLDistributionPoints, c.RawIssuer)
	start := 0
	for _, end := range names.uriGroupEnds {
		groups = append(groups, names.uris[start:end:end])
		start = end
	}

	return groups
}

// HasCRLPoints reports whether c has the extension cRLDistributionPoints or freshestCRL.
func (c *Certificate) HasCRLPoints() bool {
	return len(c.rawCRLDistributionPoints) > 0 || c.HasFreshestCRL()
}

// HasFreshestCRL reports whether c has the extension freshestCRL.
func (c *Certificate) HasFreshestCRL() bool { return len(c.rawFreshestCRL) > 0 }

// readDistributionPoints reads the value of cRLDistributionPoints or freshestCRL up to the first
// malformed part.
func readDistributionPoints(value cryptobyte.String, issuer []byte) (names distributionPointNames) {
	var list, point, name cryptobyte.String
	if !value.ReadASN1(&list, asn1.SEQUENCE) {
		return names
	}

	for list.ReadASN1(&point, asn1.SEQUENCE) {
		// Accept only points that have neither reasons nor cRLIssuer.
		if point.ReadASN1(&name, asn1.Tag(0).Constructed().ContextSpecific()) && point.Empty() {
			prevCount := len(names.uris)
			names.readPointName(name, issuer)
			if len(names.uris) > prevCount {
				names.uriGroupEnds = append(names.uriGroupEnds, len(names.uris))
			}
		}
	}

	for i, uri := range names.uris {
		names.uris[i] = resolveLDAPEntry(uri, names.dirNames)
	}

	return names
}

// resolveLDAPEntry returns the address of the first of dirNames that lies below the LDAP base uri.
// If there is none, it returns uri.
func resolveLDAPEntry(uri string, dirNames []string) string {
	for _, dn := range dirNames {
		if a, err := crladdress.Parse(uri); err == nil {
			if entry, ok := a.DescendantAddress(dn); ok {
				return entry
			}
		}
	}

	return uri
}

// readPointName adds the names of a DistributionPointName. issuer is the DER of the name to which a
// relative name is appended.
func (n *distributionPointNames) readPointName(choice cryptobyte.String, issuer cryptobyte.String) {
	var names, name cryptobyte.String
	var tag asn1.Tag
	if !choice.ReadAnyASN1(&names, &tag) {
		return
	}

	// The choice [1] is nameRelativeToCRLIssuer.
	if tag == asn1.Tag(1).Constructed().ContextSpecific() && issuer.ReadASN1(&name, asn1.SEQUENCE) {
		n.addDirName(der.Sequence(name, der.Set(names)))
		return
	}

	for names.ReadAnyASN1(&name, &tag) {
		switch tag {
		case asn1.Tag(4).Constructed().ContextSpecific():
			n.addDirName(name)
		case asn1.Tag(6).ContextSpecific():
			if uri, ok := charset.Decode(name); ok && len(n.uris) < maxPointNames {
				n.uris = append(n.uris, uri)
			}
		}
	}
}

func (n *distributionPointNames) addDirName(raw []byte) {
	if rdns, err := formatRDNs(raw); err == nil && len(rdns) > 0 && len(n.dirNames) < maxPointNames {
		slices.Reverse(rdns)
		n.dirNames = append(n.dirNames, strings.Join(rdns, ","))
	}
}

func (n distributionPointNames) points() (points []crladdress.Point) {
	for _, uri := range n.uris {
		points = append(points, crladdress.PointOf(uri))
	}

	for _, dn := range n.dirNames {
		points = append(points, crladdress.PointOfDN(dn))
	}

	return points
}

// A Scope is what the issuingDistributionPoint of a CRL says about the certificates that it covers.
// The zero value excludes none.
type Scope struct {
	HasPointName    bool               // the CRL names its distribution point
	Points          []crladdress.Point // the readable names of that point
	OnlyUsers       bool
	OnlyCAs         bool
	OnlySomeReasons bool
}

// Covers reports whether the CRL is complete for c, given that c's distribution point has these names.
func (s *Scope) Covers(c *Certificate, points []crladdress.Point) bool {
	if s.OnlySomeReasons || (s.OnlyUsers && c.IsCA) || (s.OnlyCAs && !c.IsCA) {
		return false
	}

	return !s.HasPointName ||
		slices.ContainsFunc(s.Points, func(p crladdress.Point) bool { return slices.Contains(points, p) })
}
