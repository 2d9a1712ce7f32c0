package verdict

import (
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Signature is the result of VerifyTogether for one credential. Judge ignores the zero value and
// results for another credential or key.
type Signature struct {
	of    *credential.Credential
	under *certs.Certificate
	good  bool
}

// VerifyTogether verifies several signatures in about two thirds of the time of separate checks. It
// fills found, which must be as long as credentials. A result only saves Judge the same check under
// the same v; it never changes a verdict. Nil credentials, and those that no anchor's own SM2 key
// can have signed, are skipped.
func VerifyTogether(v *registry.View, credentials []*credential.Credential, found []Signature) {
	_ = found[:len(credentials)]
	signed := make([]sm2sig.SignedMessage, 0, len(credentials))
	at := make([]int, 0, len(credentials)) // index of each in credentials
	for i, c := range credentials {
		found[i] = Signature{}
		if under := likelySigner(v, c); under != nil {
			found[i] = Signature{of: c, under: under}
			signed = append(signed, sm2sig.SignedMessage{Key: under.SM2Key(), Message: c.Message, Signature: c.Signature})
			at = append(at, i)
		}
	}

	good := make([]bool, len(signed))
	sm2sig.VerifyBatch(signed, good)
	for i, ok := range good {
		found[at[i]].good = ok
	}
}

// likelySigner returns the certificate of the first anchor that may have signed c directly with
// SM2, or nil. A second one is rare.
func likelySigner(v *registry.View, c *credential.Credential) *certs.Certificate {
	if v == nil || c == nil || c.Algorithm != string(certs.SM2) {
		return nil
	}

	for _, p := range v.CandidateProvinces(c) {
		search := registry.AnchorSearch{Credential: c}
		if p.MayShareSigner(search) || p.CountCandidates(search, maxCandidates) > maxCandidates {
			continue // Judge does not try all of them either
		}

		for a := range p.Candidates(search) {
			if a.Certificate.SM2Key() != nil {
				return a.Certificate
			}
		}
	}

	return nil
}
