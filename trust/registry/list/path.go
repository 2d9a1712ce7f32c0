package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func (e *Evaluated) buildPool() {
	chains := make([][]*certs.Certificate, len(e.Anchors))
	for i, a := range e.Anchors {
		chains[i] = a.chain()
	}

	pool := poolOf(e.roots, chains)
	for _, a := range e.Anchors {
		a.pool = pool
	}
}

// poolOf lets anchors find alternative paths through each other's CAs. It trusts their existing
// chains and verifies nothing, so evaluated and restored lists behave alike.
func poolOf(roots []*certs.Certificate, chains [][]*certs.Certificate) *certs.Pool {
	var cas []*certs.Certificate
	var links []certs.Link
	seen := make(map[trust.Digest]bool)
	renewals := make(map[trust.KeyID]int)
	for _, chain := range chains {
		for i, c := range chain {
			if seen[c.Digest()] {
				break // its issuers were seen too
			}

			seen[c.Digest()] = true
			if i+1 < len(chain) {
				links = append(links, certs.Link{Certificate: c.Digest(), Issuer: chain[i+1].SigningKey()})
			}

			if renewals[c.SigningKey()] < maxRenewals {
				renewals[c.SigningKey()]++
				cas = append(cas, c)
			}
		}
	}

	pool := certs.NewPool(roots, cas)
	pool.AddLinks(links)
	pool.Freeze()
	return pool
}

// PathAt returns a path whose certificates were all in force at t, or Path if there is none. It may
// replace a CA certificate by a renewal with the same key. If above is set, it may also replace the
// anchor's own certificate; use this for certificates that the anchor issued. It prefers a path
// without a certificate that n has as replaced.
func (a *Anchored) PathAt(n *national.Document, t trust.Time, above bool) []*certs.Certificate {
	if _, ok := certs.AllInForce(a.Path, t); (ok && !slices.ContainsFunc(a.Path, n.Replaced)) || a.pool == nil {
		return a.Path
	}

	options := certs.PathOptions{At: t, FirstIsCertificateIssuer: true, Renewed: above}
	if len(a.Path) > 1 {
		options.SignedBy = a.Path[1]
	}

	for _, options.Avoid = range []func(*certs.Certificate) bool{n.Replaced, nil} {
		if path, err := a.pool.Path(a.Certificate, options, nil); err == nil {
			return path
		}
	}

	return a.Path
}

// Renewals returns ca, a CA of the anchor's path, followed by the listed certificates and national
// roots with the same name and key.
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

// End returns the earliest NotAfter in the anchor's path.
func (a *Anchored) End() trust.Time {
	end := a.Certificate.NotAfter
	for _, c := range a.Path {
		end = min(end, c.NotAfter)
	}

	return end
}
