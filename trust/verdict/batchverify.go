package verdict

import (
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
)

// A SignatureResult is the result of VerifySignatures for one credential. Judge ignores the zero
// value and results for another credential or key.
type SignatureResult struct {
	cred    *credential.Credential
	cert    *certs.Certificate
	isValid bool
}

// VerifySignatures verifies several signatures in about two thirds of the time of separate checks.
// It fills results, which must be as long as credentials. A result only saves Judge the same check
// under the same view; it never changes a verdict. Nil credentials, and those that no anchor's own
// SM2 key can have signed, are skipped.
func VerifySignatures(view *registry.View, credentials []*credential.Credential, results []SignatureResult) {
	_ = results[:len(credentials)]
	batch := make([]sm2sig.SignedMessage, 0, len(credentials))
	credentialIndexes := make([]int, 0, len(credentials)) // for each element of batch
	for i, c := range credentials {
		results[i] = SignatureResult{}
		if cert := likelySigner(view, c); cert != nil {
			results[i] = SignatureResult{cred: c, cert: cert}
			batch = append(batch, sm2sig.SignedMessage{Key: cert.SM2Key(), Message: c.Message, Signature: c.Signature})
			credentialIndexes = append(credentialIndexes, i)
		}
	}

	isValid := make([]bool, len(batch))
	sm2sig.VerifyBatch(batch, isValid)
	for i, ok := range isValid {
		results[credentialIndexes[i]].isValid = ok
	}
}

// likelySigner returns the certificate of the first anchor that may have signed c directly with
// SM2, or nil. A second such anchor is rare.
func likelySigner(view *registry.View, c *credential.Credential) *certs.Certificate {
	if view == nil || c == nil || c.Algorithm != string(certs.SM2) {
		return nil
	}

	for _, p := range view.CandidateProvinces(c) {
		search := registry.AnchorSearch{Credential: c}
		if p.MayShareSigner(search) || p.CountCandidateAnchors(search, maxCandidates) > maxCandidates {
			continue // Judge does not try all of them either
		}

		for a := range p.CandidateAnchors(search) {
			if a.Certificate.SM2Key() != nil {
				return a.Certificate
			}
		}
	}

	return nil
}
