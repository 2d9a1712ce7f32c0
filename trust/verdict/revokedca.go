package verdict

import (
	"cmp"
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

// withCAs extends revoked to the CAs above the anchors that cover a certificate, as CRLs and the national list have them. The paths that
// a sealed document's check builds end at those anchors. at selects among renewed CA certificates.
func (l certificateLog) withCAs(revoked func(*certs.Certificate) (trust.Time, error), at trust.Time, issuers, makers parties) func(*certs.Certificate) (trust.Time, error) {
	return func(c *certs.Certificate) (trust.Time, error) {
		since, err := revoked(c)
		seen := map[trust.Digest]bool{c.Digest(): true}
		for _, a := range slices.Concat(issuers.covering(c), makers.covering(c)) {
			if !l.issuedOrIs(a, c) {
				continue
			}
			path := a.PathAt(l.national, at, true)
			for _, ca := range path[:max(len(path)-1, 0)] { // the last is the national root
				if seen[ca.Digest()] {
					continue
				}
				seen[ca.Digest()] = true
				ended, unknown := l.revoked(ca)
				if since == 0 || ended != 0 && ended < since {
					since = ended
				}
				err = cmp.Or(err, unknown)
			}
		}
		return since, err
	}
}

// issuedOrIs reports whether c is a's certificate or has its signature. A CA's new key has the name of the revoked one.
func (l certificateLog) issuedOrIs(a *list.Anchored, c *certs.Certificate) bool {
	if a.Certificate.Digest() == c.Digest() {
		return true
	}
	_, err := l.province.Checks().Pool([]*certs.Certificate{a.Certificate}, nil).Path(c, certs.PathOptions{}, nil)
	return err == nil
}
