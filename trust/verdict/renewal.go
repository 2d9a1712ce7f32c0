package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// carriesRenewal reports whether the issuer's listed certificate or its CA was not in force at the
// time of use, but the credential carries a certificate for the same key that was (rule V5). CAs
// often renew a certificate without changing its key, and the operator learns of that only later.
//
// The carried certificate must chain to a national root, and must not be revoked, stolen or
// withdrawn. Even then it only prevents a failure: nothing but the trust list can grant it.
func (j *judgement) carriesRenewal(issuer *signer, use *keyUse) bool {
	listedCert := issuer.anchor.Certificate
	hasExpiredPath := use.signedAt > issuer.anchor.ExpiresAt() && use.signedAt > issuer.anchor.UsableUntil()
	if issuer.carriedCertCount > 0 || (listedCert.InForce(use.signedAt) && !hasExpiredPath) {
		return false
	}

	chain := parseCarriedChain(j.cred.Chain, j.cred.Signer).certificates
	if len(chain) == 0 || chain[0].CanonicalKeyID() != listedCert.CanonicalKeyID() {
		return false
	}

	if j.wasWithdrawn(issuer, chain[0]) {
		return false
	}

	// A CA may have several certificates, so the search avoids those that would fail.
	carriedUse := *use
	wouldFail := func(c *certs.Certificate) bool { return c.IsCA && j.rankCA(&carriedUse, c) >= list.RankRevoked }
	pool := certs.NewPool(j.view.National.Roots, j.withListedCAs(chain, allCAsNamed)[1:])
	path, err := pool.FindPath(chain[0], certs.PathOptions{Exclude: wouldFail}, j.input.Budget)
	if err != nil {
		return false
	}

	carriedUse.path = path
	trialVerdict := newVerdict(j.input)
	j.judgeKeyUse(trialVerdict, &carriedUse)
	if chain[0].Digest() == listedCert.Digest() && trialVerdict.HasFinding(TimeZoneUnclear) {
		return false // nothing was renewed, and only the time zone can excuse the dates
	}

	return !slices.ContainsFunc(trialVerdict.Reasons, func(r Reason) bool { return r.Outcome == Failed })
}

// allCAsNamed is like p.CAs, but returns every certificate of each key.
func allCAsNamed(p *registry.Province, name certs.Name) []*certs.Certificate {
	if !p.List.MayHaveCA(name) {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(p.List.CAs()), func(c *certs.Certificate) bool { return c.Subject() != name })
}

// wasWithdrawn reports whether an anchor of the issuer's authority covers cert, and was withdrawn
// at the time of issue.
func (j *judgement) wasWithdrawn(issuer *signer, cert *certs.Certificate) bool {
	authority := issuer.anchor.Authority
	for a := range issuer.province.List.Select(list.ByAuthority(authority)).Anchors() {
		status, _, _ := a.StatusAt(j.issuedAt)
		if status == list.Withdrawn && a.Authority == authority && a.Covers(cert) {
			return true
		}
	}

	return false
}
