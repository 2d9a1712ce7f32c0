package list

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func (e *Evaluated) buildPathPool() {
	chains := make([][]*certs.Certificate, len(e.Anchors))
	for i, a := range e.Anchors {
		chains[i] = a.pathCAs()
	}

	pool := newPathPool(e.roots, chains)
	for _, a := range e.Anchors {
		a.pool = pool
	}
}

// newPathPool returns a pool that lets anchors find alternative paths through each other's CAs. It
// trusts their existing chains and verifies nothing, so evaluated and restored lists behave alike.
func newPathPool(roots []*certs.Certificate, chains [][]*certs.Certificate) *certs.Pool {
	var cas []*certs.Certificate
	var links []certs.IssuerLink
	seen := make(map[trust.Digest]bool)
	renewalCounts := make(map[trust.KeyID]int)
	for _, chain := range chains {
		for i, ca := range chain {
			if seen[ca.Digest()] {
				break // its issuers were seen too
			}

			seen[ca.Digest()] = true
			if i+1 < len(chain) {
				links = append(links, certs.IssuerLink{Certificate: ca.Digest(), Issuer: chain[i+1].CanonicalKeyID()})
			}

			if renewalCounts[ca.CanonicalKeyID()] < maxRenewals {
				renewalCounts[ca.CanonicalKeyID()]++
				cas = append(cas, ca)
			}
		}
	}

	pool := certs.NewPool(roots, cas)
	pool.AddLinks(links)
	pool.Freeze()
	return pool
}

// A Rank says how well a CA certificate supports a signature. A lower rank is better.
type Rank int

// The ranks, from the best to the worst (rule V5).
const (
	RankInForce        Rank = iota
	RankCertifiedLater      // the certificate starts after the signing time
	RankRevokedLater        // a revocation does not affect the signature
	RankUndecided           // the certificate makes the verdict indeterminate
	RankRevoked
	RankExpired
)

// BestPath returns the path whose worst CA certificate has the best rank, so that the order of the
// trust list does not decide between several certificates of one CA. If asIssuer is set, it may also
// replace the anchor's own CA certificate; use this for what that CA has issued. It calls rank at
// most once for each certificate, and not at all if the anchor has only one path.
//
// The path may avoid a certificate whose key was reported compromised. The caller must therefore
// also check the other certificates of each key, as CheckNotRevoked does.
func (a *AcceptedAnchor) BestPath(asIssuer bool, rank func(ca *certs.Certificate) Rank) []*certs.Certificate {
	hasAlternative := func(c *certs.Certificate) bool { return c.IsCA && len(a.pool.Renewals(c)) > 1 }
	if a.pool == nil || !slices.ContainsFunc(a.Path, hasAlternative) {
		return a.Path
	}

	options := certs.PathOptions{FirstIsCertificateIssuer: true, AllowRenewed: asIssuer && a.Certificate.IsCA}
	if len(a.Path) > 1 {
		options.SignedBy = a.Path[1]
	}

	ranks := map[trust.Digest]Rank{}
	if !options.AllowRenewed {
		ranks[a.Certificate.Digest()] = RankInForce // every path starts with it
	}

	for maxRank := range RankExpired {
		options.Exclude = func(c *certs.Certificate) bool {
			if _, ok := ranks[c.Digest()]; !ok {
				ranks[c.Digest()] = rank(c)
			}

			return ranks[c.Digest()] > maxRank
		}

		if !slices.ContainsFunc(a.Path, options.Exclude) {
			break
		}

		if path, err := a.pool.FindPath(a.Certificate, options, nil); err == nil {
			return path
		}
	}

	return a.Path
}

// PathAt returns the BestPath for a signature made at signedAt, as far as the certificates' dates
// and the revocations in nationalList decide it.
func (a *AcceptedAnchor) PathAt(
	nationalList *national.Document,
	signedAt trust.Time,
	asIssuer bool,
) []*certs.Certificate {
	return a.BestPath(asIssuer, func(ca *certs.Certificate) Rank {
		switch revocation, isRevoked := nationalList.Revocation(ca); {
		case signedAt > ca.NotAfter:
			return RankExpired
		case isRevoked && signedAt < revocation.Since && !revocation.Reason.MayBeCompromise():
			return RankRevokedLater
		case isRevoked && revocation.MayBeReplacement():
			return RankUndecided
		case isRevoked:
			return RankRevoked
		case signedAt < ca.NotBefore:
			return RankCertifiedLater
		}

		return RankInForce
	})
}

// CheckNotRevoked is nationalList.CheckNotRevoked for one of the anchor's paths. It also returns a
// refusal if nationalList reports the key of a CA in the path as compromised under one of its
// Renewals.
func (a *AcceptedAnchor) CheckNotRevoked(
	nationalList *national.Document,
	path []*certs.Certificate,
	signedAt trust.Time,
) error {
	return nationalList.CheckNotRevoked(append(a.findCompromisedCerts(nationalList, path), path...), signedAt)
}

// findCompromisedCerts returns the certificates of path, and their Renewals, whose key nationalList
// reports as compromised.
func (a *AcceptedAnchor) findCompromisedCerts(
	nationalList *national.Document,
	path []*certs.Certificate,
) []*certs.Certificate {
	var compromisedCerts []*certs.Certificate
	for _, pathCert := range path {
		for _, c := range a.Renewals(pathCert) {
			if r, revoked := nationalList.Revocation(c); revoked && r.ReportsCompromise() {
				compromisedCerts = append(compromisedCerts, c)
			}
		}
	}

	return compromisedCerts
}

// Renewals returns ca, a CA of the anchor's path, followed by the listed certificates and national
// roots with the same name and key.
func (a *AcceptedAnchor) Renewals(ca *certs.Certificate) []*certs.Certificate {
	renewals := []*certs.Certificate{ca}
	if a.pool == nil {
		return renewals
	}

	for _, c := range a.pool.Renewals(ca) {
		if c.Digest() != ca.Digest() {
			renewals = append(renewals, c)
		}
	}

	return renewals
}

// ExpiresAt returns the earliest NotAfter in the anchor's path.
func (a *AcceptedAnchor) ExpiresAt() trust.Time {
	expiresAt := a.Certificate.NotAfter
	for _, c := range a.Path {
		expiresAt = min(expiresAt, c.NotAfter)
	}

	return expiresAt
}
