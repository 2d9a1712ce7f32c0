package sealcheck

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// TrustOptions is the trusted input of a verification. Everything in the document is untrusted.
type TrustOptions struct {
	Now          trust.Time
	MaxClockSkew trust.Time // how many seconds a signing time may be ahead of Now

	// CandidateSigners are candidates for signatures without an embedded certificate. Only the
	// first 128 are tried.
	CandidateSigners []*certs.Certificate

	// JudgeKey and FindTimestamper come from credential.SealTrust. This package does not judge keys
	// itself.
	JudgeKey        func(credential.KeyUse) (credential.KeyStatus, string)
	FindTimestamper func(stampedAt trust.Time, match func(*certs.Certificate) bool) *certs.Certificate

	AllowRSA bool // signers and timestamping authorities may use certs.RS256

	// SignatureCache optionally caches valid signatures on seals.
	SignatureCache *certs.SignatureCache

	budget *budget.Budget // the document's budget
}

// acceptsKeyAlgorithm reports whether signatures under the key of c may count.
func (t *TrustOptions) acceptsKeyAlgorithm(c *certs.Certificate) bool {
	return t.AllowRSA || c.CanVerify(certs.SM2)
}

const maxCandidateSigners = 128

// checkSigner performs steps c and d of GM/T 0031-2014, 6.2.3: it checks the signing time and the
// signer's key.
func (t *TrustOptions) checkSigner(s *Signature) {
	switch {
	case s.SigningTime == 0:
		s.Record(StepTime, Unknown, CodeTimeAbsent, "neither the signature nor the document states a time")
		return
	case s.SigningTime > t.Now+t.MaxClockSkew:
		s.Record(
			StepTime,
			Failed,
			CodeTimeFuture,
			fmt.Sprintf("the signing time is in the future: signed %s, now %s", s.SigningTime, t.Now),
		)
	default:
		s.RecordPass(StepTime)
	}

	t.checkKey(
		s,
		StepSigner,
		credential.KeyUse{Role: credential.RoleCosigner, Certificate: s.Signer, UsedAt: s.SigningTime},
	)
}

// checksByKeyStatus holds the check to record for each credential.KeyStatus.
var checksByKeyStatus = [...]Check{
	credential.KeyGood:           {},
	credential.KeyUnusual:        {Code: CodeKeyUnusual},
	credential.KeyCRLUnavailable: {Outcome: Unknown, Code: CodeKeyCRLUnavailable},
	credential.KeyUndecided:      {Outcome: Unknown, Code: CodeKeyUndecided},
	credential.KeyLapsed:         {Outcome: Unknown, Code: CodeKeyLapsed},
	credential.KeyBarred:         {Outcome: Failed, Code: CodeKeyBarred},
}

// checkKey records the status of a signer's or a maker's key.
func (t *TrustOptions) checkKey(s *Signature, step Step, use credential.KeyUse) {
	status := credential.KeyUndecided
	detail := "no trust list was provided"
	use.StampedAt = s.StampedAt
	if t.JudgeKey != nil {
		status, detail = t.JudgeKey(use)
	}

	s.Record(step, checksByKeyStatus[status].Outcome, checksByKeyStatus[status].Code, detail)
}
