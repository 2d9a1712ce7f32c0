package sealcheck

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// Trust is the trusted input of a verification. Everything in the document is untrusted.
type Trust struct {
	Now  trust.Time
	Skew trust.Time // how many seconds a signing time may be ahead of Now

	// Signers are candidates for signatures without an embedded certificate. Only the first 128 are
	// tried.
	Signers []*certs.Certificate

	// KeyStatus and TimeStamper are those of credential.SealTrust. This package judges no key itself.
	KeyStatus   func(credential.KeyUse) (credential.KeyStatus, string)
	TimeStamper func(at trust.Time, named func(*certs.Certificate) bool) *certs.Certificate

	RSA bool // signers and time-stamping authorities may use certs.RS256

	// Checks optionally caches valid signatures on seals.
	Checks *certs.SignatureCache

	budget *budget.Budget // the document's
}

// accepts reports whether signatures under the key of c may count.
func (t *Trust) accepts(c *certs.Certificate) bool { return t.RSA || c.Can(certs.SM2) }

const maxSigners = 128

// checkSigner performs steps c and d.
func (t *Trust) checkSigner(s *Signature) {
	switch {
	case s.SigningTime == 0:
		s.Record(StepTime, Unknown, CodeTimeAbsent, "neither the signature nor the document states a time")
		return
	case s.SigningTime > t.Now+t.Skew:
		s.Record(StepTime, Failed, CodeTimeFuture, fmt.Sprintf("signed %s, now %s", s.SigningTime, t.Now))
	default:
		s.Pass(StepTime)
	}

	t.checkKey(s, StepSigner, credential.KeyUse{Role: credential.RoleCosigner, Certificate: s.Signer, UsedAt: s.SigningTime})
}

// keyChecks has the check for each credential.KeyStatus.
var keyChecks = [...]Check{
	credential.KeyGood:      {},
	credential.KeyUnusual:   {Code: CodeKeyUnusual},
	credential.KeyUndecided: {Outcome: Unknown, Code: CodeKeyUndecided},
	credential.KeyLapsed:    {Outcome: Unknown, Code: CodeKeyLapsed},
	credential.KeyBarred:    {Outcome: Failed, Code: CodeKeyBarred},
}

// checkKey records the standing of a signer's or a maker's key.
func (t *Trust) checkKey(s *Signature, step Step, use credential.KeyUse) {
	status := credential.KeyUndecided
	detail := "no trust list is given"
	use.StampedAt = s.Stamped
	if t.KeyStatus != nil {
		status, detail = t.KeyStatus(use)
	}

	s.Record(step, keyChecks[status].Outcome, keyChecks[status].Code, detail)
}
