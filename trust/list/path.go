package list

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
)

// join lets the anchors that count, if they are chained, find other paths through each other's certificates. It takes the paths that
// they have for proved, so that nothing is verified, and a list that was evaluated gives the same as one that was restored.
func (e *Evaluated) buildPool(roots []*certs.Certificate) {
	var cas []*certs.Certificate
	var links []certs.Link
	seen, renewals := make(map[trust.Digest]bool), make(map[trust.KeyID]int)
	for _, a := range e.Anchors {
		for i, c := range a.Path {
			if seen[c.Digest()] {
				break // and so were those above it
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

// PathAt returns a path of the anchor whose certificates were all in force at t: a CA above it that renewed its certificate under
// the same key stands there with the one of that time. With above set, which is for what the anchor issued, so does the anchor's
// own. Where there is no such path it returns Path.
func (a *Anchored) PathAt(t trust.Time, above bool) []*certs.Certificate {
	if _, ok := certs.AllInForce(a.Path, t); ok || a.pool == nil {
		return a.Path
	}
	path, err := a.pool.Path(a.Certificate, certs.PathOptions{At: t, Issuer: true, Renewed: above}, nil)
	if err != nil {
		return a.Path
	}
	return path
}

// Renewals returns the certificates that a CA of the anchor's path has in the list, or among the national roots, under the same
// name and key: the given one first.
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

// EndingSoon is how long before the end of an anchor's certificate people are told: a renewed certificate is a new
// anchor, which an authority asks for and list keys sign.
const ExpiryWarning = 30 * 24 * time.Hour

// Ending returns the granted anchors whose certificate, or one above it, is no longer in force at by, in the order of the
// list. What they signed before stays good; what they sign after it does not.
func (e *Evaluated) Expiring(by trust.Time) []*Anchored {
	var ending []*Anchored
	for _, a := range e.Anchors {
		if a.Status == Granted && slices.ContainsFunc(a.Path, func(c *certs.Certificate) bool { return c.NotAfter < by }) {
			ending = append(ending, a)
		}
	}
	return ending
}
