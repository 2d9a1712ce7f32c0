package verdict

import (
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// MaxPresentationLifetime is the maximum lifetime of a presentation code in any format.
const MaxPresentationLifetime = 24 * time.Hour

// judgeFormat is step 6. It checks the lifetime of a presentation code and the seals of a document.
func (j *judgement) judgeFormat(v *Verdict, issuer *signer) {
	j.judgePresentationLifetime(v)
	if j.cred.SealedDocument != nil {
		j.judgeSeals(v, issuer)
	} else {
		j.judgeNamedSealMakers(v, issuer)
	}
}

func (j *judgement) judgePresentationLifetime(v *Verdict) {
	if !j.cred.IsPresentation {
		return
	}

	v.markPassed(StepFormat)

	// Compare seconds, because a time.Duration could overflow.
	lifetime := j.cred.ExpiresAt - j.cred.IssuedAt
	if j.cred.ExpiresAt.IsZero() || j.cred.IssuedAt.IsZero() ||
		lifetime > trust.Time(MaxPresentationLifetime/time.Second) {
		v.report(PresentationUnbounded, fmt.Sprintf("the time from issue to expiry must be at most %v",
			MaxPresentationLifetime))
	}
}
