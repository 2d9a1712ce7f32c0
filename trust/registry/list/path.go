package list

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// buildPool lets chained anchors find alternative paths through each other's certificates. It trusts their existing paths and verifies
// nothing, so evaluated and restored lists behave alike.
func (e *Evaluated) buildPool(roots []*certs.Certificate) {
	var cas []*certs.Certificate
	var links []certs.Link
	seen, renewals := make(map[trust.Digest]bool), make(map[trust.KeyID]int)
	for _, a := range e.Anchors {
		for i, c := range a.Path {
			if seen[c.Digest()] {
				break // its issuers were seen too
			}
			seen[c.Digest()] = true
			if i+1 < len(a.Path) {
				links = append(links, certs.Link{Certificate: c.Digest(), Issuer: a.Path[i+1].SigningKey()})
			}
			if c.CA && renewals[c.SigningKey()] < maxRenewals {
				renewals[c.SigningKey()]++
				cas = append(cas, c)
			}
		}
	}
	pool := certs.NewPool(roots, cas)
	pool.AddLinks(links)
	pool.Freeze()
	for _, a := range e.Anchors {
		if !a.pinned {
			a.pool = pool
		}
	}
}

// PathAt returns a path whose certificates were all in force at t, or Path if there is none. It may replace a CA certificate by a
// renewal with the same key. If above is set, it may also replace the anchor's own certificate; use this for certificates that the
// anchor issued. It prefers a path without a certificate that n has as replaced.
func (a *Anchored) PathAt(n *national.Document, t trust.Time, above bool) []*certs.Certificate {
	if _, ok := certs.AllInForce(a.Path, t); ok && !slices.ContainsFunc(a.Path, n.Replaced) || a.pool == nil {
		return a.Path
	}
	for _, avoid := range []func(*certs.Certificate) bool{n.Replaced, nil} {
		if path, err := a.pool.Path(a.Certificate, certs.PathOptions{At: t, Issuer: true, Renewed: above, Avoid: avoid}, nil); err == nil {
			return path
		}
	}
	return a.Path
}

// Renewals returns ca, a CA of the anchor's path, followed by the listed certificates and national roots with the same name and key.
func (a *Anchored) Renewals(ca *certs.Certificate) []*certs.Certificate {
	all := []*certs.Certificate{ca}
	if a.pool == nil {
		return all
	}
	for _, c := range a.pool.Renewals(ca) {
		if c.Digest() != ca.Digest() {
			all = append(all, c)
		}
	}
	return all
}

// ExpiryWarning is how long before an anchor's certificate expires operators are warned. Renewal takes time: the authority must request
// a new anchor, and the list keys must sign it.
const ExpiryWarning = 30 * 24 * time.Hour

// Expiring returns, in list order, the granted anchors with a certificate in their path that expires before by. Signatures made before
// the expiry remain valid. It omits anchors that were renewed, and those that are listed only for old credentials: their own certificate
// had expired ExpiryWarning before the list was issued.
func (e *Evaluated) Expiring(by trust.Time) []*Anchored {
	var ending []*Anchored
	lasting := map[string][]*Anchored{} // by authority
	for _, a := range e.Anchors {
		switch {
		case a.Status != Granted || a.Certificate.NotAfter.Add(ExpiryWarning) < e.Issued:
		case slices.ContainsFunc(a.Path, func(c *certs.Certificate) bool { return c.NotAfter < by }):
			ending = append(ending, a)
		default:
			lasting[a.Authority] = append(lasting[a.Authority], a)
		}
	}
	return slices.DeleteFunc(ending, func(a *Anchored) bool { return slices.ContainsFunc(lasting[a.Authority], a.renewedBy) })
}

// renewedBy reports whether next has a later certificate for the same subject, and every grant of a.
func (a *Anchored) renewedBy(next *Anchored) bool {
	return next.Certificate.NotAfter > a.Certificate.NotAfter && next.Certificate.Subject() == a.Certificate.Subject() &&
		subset(a.Roles, next.Roles) && subset(a.CredentialTypes, next.CredentialTypes) && subset(a.Formats, next.Formats)
}

func subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(x T) bool { return !slices.Contains(all, x) })
}
