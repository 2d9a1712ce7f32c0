package verdict

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// renewalEvidence is what a credential shows about a renewal of its issuer's listed certificate.
type renewalEvidence struct {
	attachedCert *certs.Certificate // the result of findAttachedCert
	excusesDates bool               // the result of isRenewedAfterExpiry
	excusesEnd   bool               // the result of isRenewedAfterEnd
}

// findAttachedCert returns the first certificate that the credential carries, if it has the key of
// signerCert but is a different certificate. Otherwise it returns nil. Nobody vouches for the result,
// so without a path it may only count against this credential.
func (j *judgement) findAttachedCert(signerCert *certs.Certificate) *certs.Certificate {
	if len(j.cred.Chain) == 0 || bytes.Equal(j.cred.Chain[0], signerCert.Raw) {
		return nil
	}

	chain := parseCarriedChain(j.cred.Chain[:1], j.cred.Signer).certificates
	if len(chain) == 0 || chain[0].CanonicalKeyID() != signerCert.CanonicalKeyID() {
		return nil
	}

	return chain[0]
}

// isRenewedAfterExpiry reports whether the issuer's listed certificate or its CA was not in force at
// the time of use, but the credential carries a renewal (rule V5).
func (j *judgement) isRenewedAfterExpiry(issuer *signer, use *keyUse) bool {
	hasExpiredPath := use.signedAt > issuer.anchor.ExpiresAt() && use.signedAt > issuer.anchor.UsableUntil()
	if issuer.anchor.Certificate.InForce(use.signedAt) && !hasExpiredPath {
		return false
	}

	return j.carriesRenewal(issuer, use)
}

// isRenewedAfterEnd reports whether the issuer's listed certificate has ended with no sign of theft,
// and the credential carries a renewal that is newer (rule V13).
func (j *judgement) isRenewedAfterEnd(issuer *signer, use *keyUse) bool {
	listedCert := issuer.anchor.Certificate
	if use.attachedCert == nil || !list.IsNewer(use.attachedCert, listedCert) {
		return false
	}

	// The search for a path verifies signatures, so it comes last. judgeKeyUse reports a failed read.
	for entries, state := range j.certificateStates(newVerdict(j.input), use, listedCert) {
		if hasEndedWithoutTheft(entries, state) {
			return j.carriesRenewal(issuer, use)
		}
	}

	return false
}

// hasEndedWithoutTheft reports whether a state is an orderly end, or a revocation without a reason.
func hasEndedWithoutTheft(entries []statuslog.Entry, state statuslog.State) bool {
	if state.Status == statuslog.StatusRevoked {
		return revocation.IsRevokedWithoutReason(entries)
	}

	return state.Status.IsFinal()
}

// carriesRenewal reports whether the credential carries a certificate for the key of the issuer's
// anchor that meets the three conditions of rule V5. CAs often renew a certificate without changing
// its key, and the operator learns of that only later.
//
// The carried certificate must be in force and chain to a national root, and must not be revoked,
// stolen or withdrawn. Even then it only prevents a failure: nothing but the trust list can grant it.
func (j *judgement) carriesRenewal(issuer *signer, use *keyUse) bool {
	if issuer.carriedCertCount > 0 {
		return false
	}

	listedCert := issuer.anchor.Certificate
	chain := parseCarriedChain(j.cred.Chain, j.cred.Signer).certificates
	if len(chain) == 0 || chain[0].CanonicalKeyID() != listedCert.CanonicalKeyID() {
		return false
	}

	if j.wasWithdrawn(issuer, chain[0]) {
		return false
	}

	carriedUse := *use
	carriedUse.renewalEvidence = renewalEvidence{} // the renewal must pass without an excuse

	// A CA may have several certificates, so the search avoids those that would fail.
	wouldFail := func(c *certs.Certificate) bool { return c.IsCA && j.rankCA(&carriedUse, c) >= list.RankRevoked }
	pool := certs.NewPoolFor(j.view.National.Roots, j.withListedCAs(chain, allCAsNamed))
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
