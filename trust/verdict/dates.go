package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// judgeDates completes step 7 with the dates that belong to what is shown, and not to the licence: the
// time of issue, and the end of a presentation code or of an annotated copy. It must follow inForce.
func (j *judgement) judgeDates(v *Verdict) {
	if j.clockInDoubt {
		v.reportIn(StepDates, ClockInDoubt, "")
		return
	}

	v.pass(StepDates)
	j.judgeIssueTime(v)
	switch c := j.cred; {
	case v.Has(Expired): // the findings below would imply that the licence itself has not expired
	case c.IsPresentation && !c.ExpiresAt.IsZero() && j.validAt > c.ExpiresAt:
		v.report(CodeEnded, fmt.Sprintf("until %s, requested time %s", c.ExpiresAt, j.validAt))
	case !c.CopyExpiresAt.IsZero() && j.validAt > c.CopyExpiresAt:
		v.report(CopyEnded, fmt.Sprintf("until %s, requested time %s", c.CopyExpiresAt, j.validAt))
	case c.IsCopy():
		v.report(AnnotatedCopy, "")
		if c.IsPrintout {
			v.report(PrintedCopy, "")
		}
	}
}

// judgeFreshness is step 9: the worst of national list, trust list and head (rule V15).
func (j *judgement) judgeFreshness(v *Verdict, code trust.Province) {
	if j.clockInDoubt {
		v.reportIn(StepFreshness, ClockInDoubt, "")
		return
	}

	age := j.view.Age(code, j.in.Now)
	switch age.Freshness {
	case registry.Fresh:
		v.pass(StepFreshness)
	case registry.Stale:
		if j.in.AcceptStale {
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
	case registry.PartNationalHead:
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
