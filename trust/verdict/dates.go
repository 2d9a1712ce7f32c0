package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// judgeDates completes step 7 with the dates of the presented document, as opposed to those of the
// licence: the time of issue, and the expiry of a presentation code or an annotated copy. It must
// run after judgeLicence.
func (j *judgement) judgeDates(v *Verdict) {
	if j.clockInDoubt {
		v.reportInStep(StepDates, ClockInDoubt, "")
		return
	}

	v.markPassed(StepDates)
	j.judgeIssueTime(v)
	switch cred := j.cred; {
	case v.HasFinding(Expired): // the findings below would imply that the licence itself has not expired
	case cred.IsPresentation && !cred.ExpiresAt.IsZero() && j.validAt > cred.ExpiresAt:
		v.report(CodeEnded, fmt.Sprintf("valid until %s, requested time %s", cred.ExpiresAt, j.validAt))
	case !cred.CopyExpiresAt.IsZero() && j.validAt > cred.CopyExpiresAt:
		v.report(CopyEnded, fmt.Sprintf("valid until %s, requested time %s", cred.CopyExpiresAt, j.validAt))
	case cred.IsCopy():
		v.report(AnnotatedCopy, "")
		if cred.IsPrintout {
			v.report(PrintedCopy, "")
		}
	}
}

// judgeFreshness is step 9. The least fresh of the national list, the trust list and the head
// decides (rule V15).
func (j *judgement) judgeFreshness(v *Verdict, province trust.Province) {
	if j.clockInDoubt {
		v.reportInStep(StepFreshness, ClockInDoubt, "")
		return
	}

	age := j.view.Age(province, j.input.Now)
	switch age.Freshness {
	case registry.Fresh:
		v.markPassed(StepFreshness)
	case registry.Stale:
		if j.input.AcceptStale {
			v.report(StaleAccepted, ageText(age))
			return
		}

		v.report(staleFinding(age.Part), ageText(age))
	case registry.Expired:
		v.report(PastGrace, ageText(age))
	default:
		v.report(EvidenceUnavailable, age.Part.String())
	}
}

func staleFinding(part registry.EvidencePart) Finding {
	switch part {
	case registry.PartNationalList:
		return StaleNationalList
	case registry.PartNationalFork:
		return NationalListContested
	case registry.PartNewerNationalList:
		return NationalListBehind
	case registry.PartTrustList:
		return StaleTrustList
	case registry.PartEquivocation:
		return ProvinceEquivocating
	}

	return StaleHead
}

func ageText(age registry.Age) string {
	if age.StaleSince.IsZero() {
		return age.Part.String()
	}

	return fmt.Sprintf("%s, since %s", age.Part, age.StaleSince)
}
