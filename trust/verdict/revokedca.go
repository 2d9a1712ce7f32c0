package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// nationalState returns the status that the national list gives c at validAt, or the zero State. It is kept apart from a province's
// log, so that no event there can correct or lift it. As in the log, a possible theft applies to any requested time.
func nationalState(n *national.Document, c *certs.Certificate, validAt trust.Time) statuslog.State {
	r, listed := n.Revocation(c)
	if !listed || r.Since > validAt && !r.Reason.MayBeTheft() {
		return statuslog.State{}
	}
	return statuslog.State{Status: revocation.StatusOf(r.Reason), Since: r.Since}
}

// revokedNationally is like revoked, for what the national list says about any certificate of path.
func (l certificateLog) revokedNationally(path ...*certs.Certificate) (since trust.Time, err error) {
	for _, c := range path {
		switch state := nationalState(l.national, c, l.validAt); {
		case state.Status == 0:
		case !state.Status.Final():
			err = errSuspended
		case since == 0 || state.Since < since:
			since = state.Since
		}
	}
	return since, err
}

// withCAs extends revoked to the CAs above the anchors that cover a certificate, as the national list has them. The paths that a sealed
// document's check builds end at those anchors. at selects among renewed CA certificates.
func (l certificateLog) withCAs(revoked func(*certs.Certificate) (trust.Time, error), at trust.Time, anchors ...[]*list.Anchored) func(*certs.Certificate) (trust.Time, error) {
	if len(l.national.RevokedCertificates) == 0 {
		return revoked
	}
	return func(c *certs.Certificate) (trust.Time, error) {
		var above []*certs.Certificate
		for _, a := range slices.Concat(anchors...) {
			if a.SpeaksFor(c) && l.issuedOrIs(a, c) {
				above = append(above, a.PathAt(l.national, at, a.Certificate.CA)...)
			}
		}
		ended, held := l.revokedNationally(above...)
		since, err := revoked(c)
		if since == 0 || ended != 0 && ended < since {
			since = ended
		}
		if err == nil {
			err = held
		}
		return since, err
	}
}

// issuedOrIs reports whether c is a's certificate or has its signature. A CA's new key has the name of the revoked one.
func (l certificateLog) issuedOrIs(a *list.Anchored, c *certs.Certificate) bool {
	_, err := l.province.Checks().Pool([]*certs.Certificate{a.Certificate}, nil).Path(c, certs.PathOptions{}, nil)
	return a.Certificate.Digest() == c.Digest() || err == nil
}
