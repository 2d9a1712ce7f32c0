package revocation

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// CheckDelivered is Check for a CRL that an authority of p delivers. A CRL that names a partition
// of p's trust list joins the series of the fetched ones. One that names nothing might be any
// partition, so an authority whose CRLs are fetched may not deliver it (Contradiction).
func CheckDelivered(
	crl *certs.CRL,
	n *national.Document,
	p *registry.Province,
	authority string,
	log Log,
	now trust.Time,
	skew time.Duration,
) (*CheckedCRL, error) {
	in := &CheckedCRL{CRL: crl, anchors: p.List.LoadAll().Anchors, listed: p.CRLPartitions()}
	isOfAuthority := func(a *list.AcceptedAnchor) bool { return a.Authority == authority }
	for _, part := range in.listed {
		if part.CA != crl.Issuer() {
			continue
		}

		hasAuthority := slices.ContainsFunc(part.Anchors, isOfAuthority)
		isPreferred := hasAuthority || in.partition == nil // the authority's own, or else the first
		switch {
		case !crl.Scope.HasPointName && hasAuthority:
			return nil, trust.Refuse(
				trust.Contradiction,
				"CRL: it names no distribution point, and the trust list has addresses for this authority's CRL; let the province fetch it",
			)
		case crl.Scope.HasPointName && isPreferred && part.Covers(crl):
			in.partition = part
		}
	}

	return in.check(n, authority, log, now, skew)
}

// CheckFetched is Check for a CRL from an address of a partition of p. Any listed key of the CA may
// have signed it. A CRL that evidently is not that of the CRL partition is a Contradiction.
func CheckFetched(
	crl *certs.CRL,
	n *national.Document,
	p *registry.Province,
	part *registry.CRLPartition,
	log Log,
	now trust.Time,
	skew time.Duration,
) (*CheckedCRL, error) {
	switch {
	case crl.Issuer() != part.CA:
		return nil, trust.Refuse(
			trust.UnknownAuthority,
			"CRL: the CRL issuer did not issue the certificate of anchor %s",
			part.Anchors[0].ID,
		)
	case !part.Covers(crl):
		return nil, trust.Refuse(
			trust.Contradiction,
			"CRL: its issuingDistributionPoint is that of another CRL partition than the certificate of anchor %s names",
			part.Anchors[0].ID,
		)
	}

	in := &CheckedCRL{CRL: crl, anchors: p.List.LoadAll().Anchors, listed: p.CRLPartitions(), partition: part}
	if _, err := in.check(n, statuslog.CRLAuthority, log, now, skew); err != nil {
		return nil, err
	}

	if err := in.checkKeepsRevoked(log); err != nil {
		return nil, err
	}

	return in, nil
}

// ServedAt makes the import of a fetched CRL record, once, that address serves complete CRLs: see
// registry.Log.MissesDelta. That also counts for an LDAP base above address that the certificates name.
func (in *CheckedCRL) ServedAt(address string, log Log) error {
	if in.CRL.IsDelta {
		return nil
	}

	entry, _ := crladdress.Parse(address) // reading the trust list has validated it
	points := []crladdress.Point{entry.Point()}
	for _, named := range in.partition.Certificate().CRLAddresses() {
		base, err := crladdress.Parse(named)
		if err != nil {
			continue
		}

		if _, below := base.DescendantAddress(entry.DN); below && !slices.Contains(points, base.Point()) {
			points = append(points, base.Point())
		}
	}

	for _, point := range points {
		if err := in.note(log, statuslog.ServedSubject(in.series, point), 0); err != nil {
			return err
		}
	}

	return nil
}

// checkKeepsRevoked recognizes another CRL partition that has no name: it lacks an anchor that this
// series has revoked. A CA must keep the entry until the certificate expires (RFC 5280, 3.3).
func (in *CheckedCRL) checkKeepsRevoked(log Log) error {
	if in.Again || in.CRL.Scope.HasPointName || in.CRL.IsDelta {
		return nil
	}

	for _, a := range in.partition.Anchors {
		c := a.Certificate
		entries, err := log.Events(
			statuslog.CRLAuthority,
			statuslog.KindCertificate,
			statuslog.CertificateSubject(c.Issuer(), c.SerialDER),
		)
		if err != nil {
			return err
		}

		logged := statuslog.Fold(entries, in.at)
		revokedBySeries := logged.Final && in.supersedes(logged.Entry)
		mustBeListed := revokedBySeries && in.CRL.ThisUpdate <= c.NotAfter
		if mustBeListed && !lists(in.CRL, c) {
			return trust.Refuse(
				trust.Contradiction,
				"CRL: it lacks the revoked certificate of anchor %s, so it is that of another CRL partition",
				a.ID,
			)
		}
	}

	return nil
}

func lists(crl *certs.CRL, c *certs.Certificate) bool {
	for e := range crl.Entries() {
		if bytes.Equal(e.SerialDER, c.SerialDER) {
			return true
		}
	}

	return false
}

// covers reports whether the CRL is known to be complete for the certificate with subject s.
func (in *CheckedCRL) covers(s trust.Subject) bool {
	hasSubject := func(c *certs.Certificate) bool {
		return statuslog.CertificateSubject(in.CRL.Issuer(), c.SerialDER) == s
	}

	if in.partition != nil {
		return slices.ContainsFunc(
			in.partition.Anchors,
			func(a *list.AcceptedAnchor) bool { return hasSubject(a.Certificate) },
		)
	}

	return in.CRL.RawPartition == nil &&
		slices.ContainsFunc(in.anchors, func(a *list.AcceptedAnchor) bool { return slices.ContainsFunc(a.Path, hasSubject) })
}

// inherits reports whether the CRL's partition takes over an earlier hold on one of its anchors
// from a series that is not fetched. Otherwise the first address of an anchor would make the hold
// last forever.
func (in *CheckedCRL) inherits(hold *statuslog.Entry) bool {
	if in.partition == nil || hold.Recorded >= in.CRL.ThisUpdate || !in.covers(hold.Subject) {
		return false
	}

	madeHold := func(series trust.Subject) bool { return strings.HasPrefix(hold.Reason, tagOf(series)) }
	for _, fetched := range in.listed {
		if slices.ContainsFunc(fetched.CRLSubjects, madeHold) {
			return false
		}
	}

	return true
}
