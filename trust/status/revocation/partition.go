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

// CheckDelivered is like Check, for a CRL that an authority of the province delivers. A CRL that
// names a partition in the province's trust list joins the series of the fetched CRLs. A CRL that
// names no partition might belong to any of them, so an authority whose CRLs are fetched may not
// deliver it (Contradiction).
func CheckDelivered(
	crl *certs.CRL,
	nationalList *national.Document,
	province *registry.Province,
	authority string,
	log Log,
	now trust.Time,
	skew time.Duration,
) (*CheckedCRL, error) {
	checkedCRL := &CheckedCRL{
		CRL:              crl,
		anchors:          province.List.LoadAll().Anchors,
		listedPartitions: province.CRLPartitions(),
	}
	belongsToAuthority := func(a *list.AcceptedAnchor) bool { return a.Authority == authority }
	for _, partition := range checkedCRL.listedPartitions {
		if partition.CA != crl.Issuer() {
			continue
		}

		hasAuthority := slices.ContainsFunc(partition.Anchors, belongsToAuthority)
		isPreferred := hasAuthority || checkedCRL.partition == nil // prefer the authority's partition, then the first
		switch {
		case !crl.Scope.HasPointName && hasAuthority:
			return nil, trust.Refuse(trust.Contradiction,
				"CRL: a CRL without a distribution point cannot be delivered, because the trust list has addresses for this authority's CRL; let the province fetch it, or ask the operator to remove the addresses with `hutong province anchor change --drop-crl`")
		case crl.Scope.HasPointName && isPreferred && partition.Covers(crl):
			checkedCRL.partition = partition
		}
	}

	return checkedCRL.check(nationalList, authority, log, now, skew)
}

// CheckFetched is like Check, for a CRL fetched from an address of one of the province's CRL
// partitions. Any listed key of the CA may have signed the CRL. A CRL that evidently belongs to a
// different partition is refused as a Contradiction.
func CheckFetched(
	crl *certs.CRL,
	nationalList *national.Document,
	province *registry.Province,
	partition *registry.CRLPartition,
	log Log,
	now trust.Time,
	skew time.Duration,
) (*CheckedCRL, error) {
	switch {
	case crl.Issuer() != partition.CA:
		return nil, trust.Refuse(trust.UnknownAuthority,
			"CRL: the CRL issuer did not issue the certificate of anchor %s", partition.Anchors[0].ID)
	case !partition.Covers(crl):
		return nil, trust.Refuse(trust.Contradiction,
			"wrong CRL partition: the CRL's issuingDistributionPoint does not match the certificate of anchor %s",
			partition.Anchors[0].ID)
	}

	checkedCRL := &CheckedCRL{
		CRL:              crl,
		anchors:          province.List.LoadAll().Anchors,
		listedPartitions: province.CRLPartitions(),
		partition:        partition,
	}
	if _, err := checkedCRL.check(nationalList, statuslog.CRLAuthority, log, now, skew); err != nil {
		return nil, err
	}

	if err := checkedCRL.checkRevokedStillListed(log); err != nil {
		return nil, err
	}

	return checkedCRL, nil
}

// RecordServingAddress adds an event to the import of a fetched CRL, which records once that
// address serves complete CRLs (see registry.Log.IsMissingDeltaCRL). It records the same for any
// LDAP base above address that the certificates name.
func (c *CheckedCRL) RecordServingAddress(address string, log Log) error {
	if c.CRL.IsDelta {
		return nil
	}

	parsedAddress, _ := crladdress.Parse(address) // reading the trust list has validated it
	points := []crladdress.Point{parsedAddress.Point()}
	for _, certAddress := range c.partition.RepresentativeCertificate().CRLAddresses() {
		baseAddress, err := crladdress.Parse(certAddress)
		if err != nil {
			continue
		}

		_, isBelow := baseAddress.DescendantAddress(parsedAddress.DN)
		if isBelow && !slices.Contains(points, baseAddress.Point()) {
			points = append(points, baseAddress.Point())
		}
	}

	for _, point := range points {
		if err := c.addMarkerEvent(log, statuslog.ServingPointMarkerSubject(c.seriesSubject, point), 0); err != nil {
			return err
		}
	}

	return nil
}

// checkRevokedStillListed detects an unnamed CRL from a different partition: such a CRL omits an
// anchor that this series has revoked. A CA must keep the entry until the certificate expires (RFC
// 5280, 3.3).
func (c *CheckedCRL) checkRevokedStillListed(log Log) error {
	if c.AlreadyImported || c.CRL.Scope.HasPointName || c.CRL.IsDelta {
		return nil
	}

	for _, anchor := range c.partition.Anchors {
		cert := anchor.Certificate
		entries, err := log.Events(
			statuslog.CRLAuthority,
			statuslog.KindCertificate,
			statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER),
		)
		if err != nil {
			return err
		}

		loggedState := statuslog.Fold(entries, c.evaluationTime)
		revokedBySeries := loggedState.IsFinal && c.supersedes(loggedState.Entry)
		mustBeListed := revokedBySeries && c.CRL.ThisUpdate <= cert.NotAfter
		if mustBeListed && !listsCertificate(c.CRL, cert) {
			return trust.Refuse(trust.Contradiction,
				"wrong CRL partition: the CRL does not list the revoked certificate of anchor %s", anchor.ID)
		}
	}

	return nil
}

func listsCertificate(crl *certs.CRL, c *certs.Certificate) bool {
	for e := range crl.Entries() {
		if bytes.Equal(e.SerialDER, c.SerialDER) {
			return true
		}
	}

	return false
}

// covers reports whether the CRL is known to be complete for the certificate with subject subject.
func (c *CheckedCRL) covers(subject trust.Subject) bool {
	hasSubject := func(cert *certs.Certificate) bool {
		return statuslog.CertificateSubject(c.CRL.Issuer(), cert.SerialDER) == subject
	}

	if c.partition != nil {
		return slices.ContainsFunc(
			c.partition.Anchors,
			func(a *list.AcceptedAnchor) bool { return hasSubject(a.Certificate) },
		)
	}

	return c.CRL.RawPartition == nil &&
		slices.ContainsFunc(
			c.anchors,
			func(a *list.AcceptedAnchor) bool { return slices.ContainsFunc(a.Path, hasSubject) },
		)
}

// inheritsHold reports whether the CRL's partition takes over an earlier hold on one of its anchors
// from a series that is not fetched. Otherwise, adding an anchor's first CRL address would make the
// hold last forever.
func (c *CheckedCRL) inheritsHold(hold *statuslog.Entry) bool {
	if c.partition == nil || hold.Recorded >= c.CRL.ThisUpdate || !c.covers(hold.Subject) {
		return false
	}

	hasPlacedHold := func(series trust.Subject) bool { return strings.HasPrefix(hold.Reason, seriesTagOf(series)) }
	for _, partition := range c.listedPartitions {
		if slices.ContainsFunc(partition.CRLSubjects, hasPlacedHold) {
			return false
		}
	}

	return true
}
