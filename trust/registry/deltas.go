package registry

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/crladdress"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// DeltaOf returns the event of the last delta CRL in the series of a complete CRL's event, or nil.
func (l *Log) DeltaOf(complete *statuslog.Entry) (*statuslog.Entry, error) {
	return l.NewestCRL([]trust.Subject{statuslog.DeltaSubject(complete.Subject)})
}

// MissesDelta reports whether the CA may have revoked c by the time at in a delta CRL that the log
// lacks (RFC 5280, 5.2.4). complete is the result of CRLOf, and not nil. Verdicts and the standings
// of CRLs both follow this rule.
//
// A delta CRL that is not overdue settles it. Without one, a delta is missing if c or the complete
// CRL names one, or if the CA was still issuing them at the time of the complete CRL. Some CAs name
// theirs as a further distribution point of c, and only a fetch tells that from a copy. So each of
// several points must have served a complete CRL once.
func (l *Log) MissesDelta(c *certs.Certificate, complete *statuslog.Entry, at trust.Time) (misses bool, err error) {
	last := func(s trust.Subject) *statuslog.Entry {
		e, failure := l.NewestCRL([]trust.Subject{s})
		if err == nil {
			err = failure
		}

		return e
	}

	delta := last(statuslog.DeltaSubject(complete.Subject))
	if at < complete.Effective || (delta != nil && at <= delta.Expires) {
		return false, err
	}

	named := last(statuslog.DeltaNamedSubject(complete.Subject))
	if c.HasFreshestCRL() ||
		(named != nil && named.Effective >= complete.Effective) ||
		(delta != nil && delta.Expires >= complete.Effective) {
		return true, err
	}

	served := func(address string) bool {
		return last(statuslog.ServedSubject(complete.Subject, crladdress.PointOf(address))) != nil
	}

	groups := c.CRLAlternatives()
	misses = len(groups) > 1 &&
		slices.ContainsFunc(groups, func(group []string) bool { return !slices.ContainsFunc(group, served) })
	return misses, err
}
