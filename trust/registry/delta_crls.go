package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// LatestDeltaCRL returns the event of the latest delta CRL in the same series as completeCRL, or
// nil.
func (l *Log) LatestDeltaCRL(completeCRL *statuslog.Entry) (*statuslog.Entry, error) {
	return l.NewestCRL([]trust.Subject{statuslog.DeltaCRLSubject(completeCRL.Subject)})
}

// IsMissingDeltaCRL reports whether the CA may have revoked cert by the time asOf in a delta CRL
// that is missing from the log (RFC 5280, 5.2.4). completeCRL is the result of CRLOf and must not
// be nil. Both verdicts and the standings of CRLs follow this rule.
//
// Nothing is missing if the log has a delta CRL that is not overdue. Otherwise, a delta CRL is
// missing if cert or the complete CRL names one, or if the CA was still issuing delta CRLs at the
// time of the complete CRL. Some CAs name their delta CRL as an additional distribution point of
// cert, and only fetching it distinguishes it from a copy of the complete CRL. If there are several
// points, each must therefore have served a complete CRL at least once.
func (l *Log) IsMissingDeltaCRL(
	cert *certs.Certificate,
	completeCRL *statuslog.Entry,
	asOf trust.Time,
) (isMissing bool, err error) {
	latestEvent := func(s trust.Subject) *statuslog.Entry {
		e, readErr := l.NewestCRL([]trust.Subject{s})
		if err == nil { // keep the first error
			err = readErr
		}

		return e
	}

	deltaCRL := latestEvent(statuslog.DeltaCRLSubject(completeCRL.Subject))
	if asOf < completeCRL.Effective || (deltaCRL != nil && asOf <= deltaCRL.Expires) {
		return false, err
	}

	deltaNamedEvent := latestEvent(statuslog.FreshestCRLMarkerSubject(completeCRL.Subject))
	if cert.HasFreshestCRL() ||
		(deltaNamedEvent != nil && deltaNamedEvent.Effective >= completeCRL.Effective) ||
		(deltaCRL != nil && deltaCRL.Expires >= completeCRL.Effective) {
		return true, err
	}

	hasServedCompleteCRL := func(address string) bool {
		return latestEvent(statuslog.ServingPointMarkerSubject(completeCRL.Subject, crladdress.PointOf(address))) != nil
	}

	addressGroups := cert.CRLAddressGroups()
	isMissing = len(addressGroups) > 1 &&
		slices.ContainsFunc(
			addressGroups,
			func(group []string) bool { return !slices.ContainsFunc(group, hasServedCompleteCRL) },
		)
	return isMissing, err
}
