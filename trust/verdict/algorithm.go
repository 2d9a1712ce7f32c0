package verdict

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
)

// An algorithm that does not count says nothing about the document. See docs/formats/signed-values.md.

// neverAccepted reports whether c is a sealed document with an algorithm that no list can grant,
// such as SHA-1 or a short RSA key. Its signature is not checked.
func neverAccepted(c *credential.Credential) bool {
	return c.SealedDocument != nil && certs.Algorithm(c.Algorithm).Family() == ""
}

// unchecked returns the verdict on such a document. Anybody can change the name of its algorithm,
// so evidence against the credential and the key that it claims still counts.
func (j *judgement) unchecked() *Verdict {
	v := j.withoutSigner(AlgorithmNotAccepted, "algorithm "+quote(j.cred.Algorithm))
	if j.view == nil || j.view.National == nil {
		return v
	}

	o := &unlistedCredential{judgement: j, claim: j.readClaim(), v: v}
	o.judgeRevocations()
	for _, p := range j.view.CandidateProvinces(j.cred) {
		search := registry.AnchorSearch{Credential: j.cred}
		if p.MayShareSigner(search) {
			search.Authorities = j.chooseAuthorities(p, search)
		}

		for a := range p.Candidates(search) {
			o.judgeEntry(a.Province, &a.Anchor)
		}
	}

	if v.conclude().Result != Invalid && o.doubted != "" {
		v.report(IssuerInDoubt, o.doubted)
	}

	return v.conclude()
}

// rsaUngranted reports whether the credential is signed with RSA, and none of the provinces may use
// that. Without a national list, the grants are unknown.
func (j *judgement) rsaUngranted(provinces ...trust.Province) bool {
	return !j.in.alone &&
		certs.Algorithm(j.cred.Algorithm).Family() == certs.RS256 &&
		!slices.ContainsFunc(provinces, func(code trust.Province) bool {
			entry, ok := j.view.National.Province(code)
			return ok && entry.MayUseAlgorithm(certs.RS256)
		})
}

const rsaDetail = "RSA counts only where the national list grants it"
