package verdict

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// judgeDates is step 7. Both ends of the validity period are inclusive. The start may be ahead by the allowed clock skew. A credential
// without an expiry is permanent (长期).
func (j *judgement) judgeDates(v *Verdict) {
	if j.clockInDoubt {
		v.reportIn(StepDates, ClockInDoubt, "")
		return
	}
	v.pass(StepDates)
	if begin := max(j.cred.Issued, j.cred.NotBefore); j.validAt+j.skew < begin {
		v.report(NotYetValid, fmt.Sprintf("from %s, requested time %s", begin, j.validAt))
	}
	if !j.cred.Expires.IsZero() && j.validAt > j.cred.Expires {
		code := Expired
		if j.cred.Presentation {
			code = CodeEnded // the underlying credential may still be valid
		}
		v.report(code, fmt.Sprintf("until %s, requested time %s", j.cred.Expires, j.validAt))
	} else if !j.cred.CopyUntil.IsZero() && j.validAt > j.cred.CopyUntil {
		v.report(CopyEnded, fmt.Sprintf("until %s, requested time %s", j.cred.CopyUntil, j.validAt))
	} else if j.cred.IsCopy() {
		v.report(AnnotatedCopy, "")
		if j.cred.Printout {
			v.report(PrintedCopy, "")
		}
	}
}

// judgeFreshness is step 9: the worst of national list, trust list and head.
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
		v.report(staleCode(age.Part), ageText(age))
	case registry.Expired:
		v.report(PastGrace, ageText(age))
	default:
		v.report(EvidenceUnavailable, age.Part.String())
	}
}

func staleCode(part registry.Part) Code {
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
	if age.Since.IsZero() {
		return age.Part.String()
	}
	return fmt.Sprintf("%s, since %s", age.Part, age.Since)
}
