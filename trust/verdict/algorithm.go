package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
)

// The use of an algorithm that is not accepted is no evidence for or against a document. See
// docs/formats/signed-values.md.

// usesForbiddenAlgorithm reports whether c is a sealed document with an algorithm that no list can
// grant, such as SHA-1 or a short RSA key. No anchor is searched for its signature.
func usesForbiddenAlgorithm(c *credential.Credential) bool {
	return c.SealedDocument != nil && certs.Algorithm(c.Algorithm).Family() == ""
}

// findingsByExamination maps each result for a forbidden algorithm to a finding. None of them
// passes.
var findingsByExamination = [...]Finding{
	credential.NotExamined: SignatureNotChecked,
	credential.Mismatch:    SignatureInvalid,
	credential.WeakMatch:   AlgorithmWeak,
	credential.StrongMatch: AlgorithmNotAccepted,
}

// judgeForbiddenAlgorithm returns the verdict on a document whose algorithm no list can grant. It
// is invalid if the document was altered, and never valid. Anybody can change the name of the
// algorithm, so evidence against the credential and against the key that it claims still counts.
func (j *judgement) judgeForbiddenAlgorithm() *Verdict {
	examination := j.cred.Examination
	detail := "algorithm " + quoteUntrusted(j.cred.Algorithm)
	if err := j.cred.Signer.CheckRSASize(); err != nil {
		detail = err.Error()
	}

	v := j.verdictWithoutSigner(findingsByExamination[examination], detail)
	if j.view == nil || j.view.National == nil {
		return v
	}

	unlisted := &unlistedJudgement{judgement: j, claimedOrigin: j.readClaimedOrigin(), verdict: v}
	if examination != credential.Mismatch {
		v.Claimed = unlisted.toClaimed(j.cred)
		v.Claimed.Signed = examination.IsMatch()
	}

	if examination.IsMatch() {
		unlisted.judgeContent()
	}

	unlisted.judgeRevocations()
	for _, p := range j.view.CandidateProvinces(j.cred) {
		search := registry.AnchorSearch{Credential: j.cred}
		if p.MayShareSigner(search) {
			search.Authorities = j.chooseAuthorities(p, search)
		}

		for anchor := range p.CandidateAnchors(search) {
			unlisted.judgeUnusedAnchor(anchor.Province, &anchor.Anchor)
		}
	}

	if v.conclude().Result != Invalid && unlisted.doubtDetail != "" {
		v.report(IssuerInDoubt, unlisted.doubtDetail)
	}

	return v.conclude()
}

// usesUngrantedRSA reports whether the credential is signed with RSA, and none of the provinces may
// use RSA. Without a national list, the grants are unknown.
func (j *judgement) usesUngrantedRSA(provinces ...trust.Province) bool {
	return !j.input.isStandalone &&
		certs.Algorithm(j.cred.Algorithm).Family() == certs.RS256 &&
		!slices.ContainsFunc(provinces, func(province trust.Province) bool {
			entry, ok := j.view.National.Province(province)
			return ok && entry.MayUseAlgorithm(certs.RS256)
		})
}

const ungrantedRSADetail = "RSA is accepted only where the national list allows it"
