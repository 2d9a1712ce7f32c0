package list

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// MaxCRLs is the maximum number of CRL addresses of one anchor.
const MaxCRLs = 8

// checkCRLs checks the anchor's CRL addresses.
func (a *Anchor) checkCRLs() error {
	if len(a.CRLs) > MaxCRLs {
		return trust.BadField(a.fieldPath()+".crls", "has %d entries, must have at most %d", len(a.CRLs), MaxCRLs)
	}

	for i, address := range a.CRLs {
		path := fmt.Sprintf("%s.crls[%d]", a.fieldPath(), i)
		if _, err := crladdress.Parse(address); err != nil {
			return trust.BadField(path, "%v", err)
		}

		if slices.Contains(a.CRLs[:i], address) {
			return trust.BadField(path, "%.100q appears twice", address)
		}
	}

	return nil
}

// CRLPoints returns the distribution points of an anchor that has CRL addresses. These are normally
// the points that its certificate names. An address determines the point only if the certificate
// names no point, or names only a base above that address.
func (a *AcceptedAnchor) CRLPoints() []crladdress.Point { return a.crlPoints(a.Certificate) }

func (a *Anchor) crlPoints(c *certs.Certificate) []crladdress.Point {
	points := c.CRLPoints()
	if len(points) == 0 {
		return []crladdress.Point{crladdress.PointOf(a.CRLs[0])}
	}

	for _, certAddress := range slices.Concat(c.CRLAddressGroups()...) {
		baseAddress, err := crladdress.Parse(certAddress)
		if err != nil {
			continue
		}

		for _, address := range a.CRLs {
			parsedAddress, _ := crladdress.Parse(address)
			if _, isBelow := baseAddress.DescendantAddress(parsedAddress.DN); isBelow {
				return []crladdress.Point{parsedAddress.Point()}
			}
		}
	}

	return points
}

// JoinPoints returns a single canonical name for a set of points.
func JoinPoints(points []crladdress.Point) crladdress.Point {
	var names []string
	for _, p := range slices.Compact(slices.Sorted(slices.Values(points))) {
		names = append(names, string(p))
	}

	return crladdress.Point(strings.Join(names, "\x00\x00"))
}
