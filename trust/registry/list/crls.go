package list

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
)

// Limits of the addresses of CRLs.
const (
	MaxCRLs         = 8     // of one anchor
	MaxCRLAddresses = 4_096 // distinct ones of all anchors: the province's leader fetches each
)

// checkCRLs checks the addresses of the anchor's CRL, and adds them to those of the earlier anchors.
func (a *Anchor) checkCRLs(all map[string]bool) error {
	if len(a.CRLs) > MaxCRLs {
		return trust.BadField(a.at()+".crls", "%d entries, want at most %d", len(a.CRLs), MaxCRLs)
	}

	for i, address := range a.CRLs {
		at := fmt.Sprintf("%s.crls[%d]", a.at(), i)
		if _, err := crladdress.Parse(address); err != nil {
			return trust.BadField(at, "%v", err)
		}

		if slices.Contains(a.CRLs[:i], address) {
			return trust.BadField(at, "%.100q appears twice", address)
		}

		all[address] = true
		if len(all) > MaxCRLAddresses {
			return trust.BadField(at, "%d including those of earlier anchors, want at most %d",
				len(all), MaxCRLAddresses)
		}
	}

	return nil
}

// CRLPoints returns the distribution points of an anchor with addresses: those that its certificate
// names. An address decides only what the certificate leaves open, by naming no point or only a
// base above the address.
func (a *Anchored) CRLPoints() []crladdress.Point { return a.crlPoints(a.Certificate) }

func (a *Anchor) crlPoints(c *certs.Certificate) []crladdress.Point {
	points := c.CRLPoints()
	if len(points) == 0 {
		return []crladdress.Point{crladdress.PointOf(a.CRLs[0])}
	}

	for _, named := range slices.Concat(c.CRLAlternatives()...) {
		base, err := crladdress.Parse(named)
		for _, address := range a.CRLs {
			entry, _ := crladdress.Parse(address)
			if _, below := base.DescendantAddress(entry.DN); err == nil && below {
				return []crladdress.Point{entry.Point()}
			}
		}
	}

	return points
}

// JoinPoints returns one name for a set of points.
func JoinPoints(points []crladdress.Point) crladdress.Point {
	var names []string
	for _, p := range slices.Compact(slices.Sorted(slices.Values(points))) {
		names = append(names, string(p))
	}

	return crladdress.Point(strings.Join(names, "\x00\x00"))
}
