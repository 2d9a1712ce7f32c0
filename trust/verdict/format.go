package verdict

import (
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
)

// MaxPresentation is the maximum lifetime of a presentation code in any format.
const MaxPresentation = 24 * time.Hour

// judgeFormat is step 6. It checks the lifetime of a presentation code, the holder's proof, and the seals of a document.
func (j *judgement) judgeFormat(v *Verdict, s *signer) {
	if j.cred.Presentation {
		v.pass(StepFormat)
		// Compare seconds, because a time.Duration could overflow.
		if life := j.cred.Expires - j.cred.Issued; j.cred.Expires.IsZero() || j.cred.Issued.IsZero() || life > trust.Time(MaxPresentation/time.Second) {
			v.report(PresentationUnbounded, fmt.Sprintf("at most %v from issue to expiry", MaxPresentation))
		}
	}
	j.judgeHolder(v)
	if j.cred.Sealed != nil {
		j.judgeSeals(v, s)
	}
}

// judgeHolder verifies any holder's proof that is present. A missing proof fails only if the request demands one.
func (j *judgement) judgeHolder(v *Verdict) {
	asked := j.in.Nonce != "" || j.in.Audience != ""
	if j.cred.Holder == nil {
		if asked {
			v.report(HolderProofAbsent, "the credential is not bound to a holder")
		}
		return
	}
	v.pass(StepFormat)
	err := j.cred.Holder.CheckBinding(credential.Expected{
		Now: j.in.Now, Nonce: j.in.Nonce, Audience: j.in.Audience, Skew: time.Duration(j.skew) * time.Second,
	})
	switch {
	case err == nil:
	case errors.Is(err, credential.ErrBindingAbsent) && asked:
		v.report(HolderProofAbsent, "")
	case errors.Is(err, credential.ErrBindingAbsent):
		v.report(HolderNotProved, "")
	case errors.Is(err, credential.ErrBindingTime) && j.clockInDoubt:
		v.reportIn(StepFormat, ClockInDoubt, "")
	case errors.Is(err, credential.ErrBindingTime):
		v.report(HolderProofTime, err.Error())
	case errors.Is(err, credential.ErrBindingNonce), errors.Is(err, credential.ErrBindingAudience):
		v.report(HolderProofForOther, err.Error())
	default:
		v.report(HolderProofInvalid, err.Error())
	}
}
