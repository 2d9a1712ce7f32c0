package verdict

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Basis says what a verdict rests on.
type Basis string

// The bases.
const (
	BasisSignature Basis = "signature" // the verifier has checked the credential itself
	BasisHome      Basis = "home"      // the home province was asked about its own code
)

// A HomeAnswer is what the home province said about one of its codes. It never contains the code.
type HomeAnswer struct {
	Query      string         `json:"query"` // the query's ID, as in the holder's usage record
	Province   trust.Province `json:"province"`
	ProvinceZH string         `json:"provinceZh"`
	ProvinceEN string         `json:"provinceEn"`
	Pattern    string         `json:"pattern"`
	Name       string         `json:"name"`              // the name of the pattern, such as 随申码
	Printed    bool           `json:"printed,omitzero"`  // anybody can copy or compute the code
	Compared   []string       `json:"compared,omitzero"` // what the request stated: name, number, type
	// how the stated values compare with the licences: same, different or cannot-tell
	Match query.Match `json:"match,omitzero"`
	// the licences that the home province releases; personal data
	Licences []query.DisclosedLicence `json:"licences,omitzero"`
}

// findingsByHomeStatus maps the statuses in a home province's response that mean "not in force" to
// their findings.
var findingsByHomeStatus = map[string]Finding{
	query.StatusRevoked:     CredentialRevoked,
	query.StatusSuspended:   CredentialSuspended,
	query.StatusExpired:     Expired,
	query.StatusNotYetValid: NotYetValid,
}

// JudgeHomeAnswer returns the verdict on a province's own code. q is the query about the code, and
// answer is the response, which the caller has authenticated. The result is Valid only for a live
// code whose licences are all in force and match what q states. It is Invalid only for an expired
// code, or if none of the licences is in force.
func JudgeHomeAnswer(view *registry.View, input Input, home HomeAnswer, q *query.Query, answer *query.Answer) *Verdict {
	v := newVerdict(input)
	v.Basis = BasisHome
	v.Home = &home
	home.Query = answer.ID
	home.Province = q.Home
	home.Compared = statedFieldNames(q)
	if p := listedProvince(view, q.Home); p != nil {
		home.ProvinceZH = p.Entry.NameZH
		home.ProvinceEN = p.Entry.NameEN
		v.Evidence.NationalList = view.National.Sequence
		if p.List != nil {
			v.Evidence.TrustList = &ListVersion{Epoch: p.List.Epoch, Version: p.List.Number}
		}
	}

	v.markPassed(StepStructure)
	licences, err := answer.ShownLicences()
	if view != nil {
		setLicenceTypeNames(view.National, licences)
	}

	switch detail := strings.TrimSpace(string(answer.Outcome) + " " + answer.Reason); {
	case answer.Outcome == query.NotFound && home.Printed:
		v.report(RegisterShowsNothing, "")
	case answer.Outcome == query.NotFound:
		v.report(CodeUnknown, "")
	case answer.Outcome == query.NotAllowed && answer.Reason == query.ReasonCodeEnded:
		v.report(CodeEnded, "")
	case answer.Outcome == query.NotAllowed && answer.Reason == query.ReasonCodeSpent:
		v.report(CodeUsed, "")
	case answer.Outcome == query.NotAllowed:
		v.report(CodeNotAllowed, detail)
	case answer.Outcome == query.Limited && answer.Reason == "too-many-guesses":
		v.report(CodeRateLimited, "")
	case answer.Outcome == query.Malformed && answer.Reason == "purpose-needed":
		v.report(CodeNeedsPurpose, "")
	case answer.Outcome != query.Answered || err != nil:
		v.report(HomeUnavailable, detail)
	case len(licences) == 0 || (home.Compared != nil && answer.Match != query.Same):
		home.Match = answer.Match
		v.report(CodeOfAnother, "")
	default:
		home.Match = answer.Match
		home.Licences = licences
		v.judgeHomeLicences()

		isPhotoOmitted := func(l query.DisclosedLicence) bool {
			return l.PhotoOmitted && l.Status == query.StatusActive
		}
		if slices.ContainsFunc(licences, isPhotoOmitted) {
			v.report(PhotoOmitted, "")
		}
	}

	return v.conclude()
}

// statedFieldNames returns the names of the fields with which q describes a licence.
func statedFieldNames(q *query.Query) (names []string) {
	for _, nameAndValue := range [][2]string{{"name", q.Holder.Name}, {"number", q.Holder.Number}, {"type", q.Type}} {
		if strings.TrimSpace(nameAndValue[1]) != "" {
			names = append(names, nameAndValue[0])
		}
	}

	return names
}

// judgeHomeLicences judges the statuses of the licences in the home province's answer. They pass
// only if all are active, because the clerk may be interested in any of them.
func (v *Verdict) judgeHomeLicences() {
	licences := v.Home.Licences
	activeCount := 0
	notInForceCount := 0
	for _, l := range licences {
		if l.Status == query.StatusActive {
			activeCount++
		} else if findingsByHomeStatus[l.Status] != "" {
			notInForceCount++
		}
	}

	v.markPassed(StepStanding)
	v.markPassed(StepGrant)
	switch {
	case notInForceCount == len(licences):
		for _, l := range licences {
			v.reportOnce(findingsByHomeStatus[l.Status], "")
		}

		return
	case activeCount == 0 && notInForceCount == 0:
		// The home province may say why a status is unknown. Any other finding could change the
		// result.
		for _, l := range licences {
			reason := reasonsByFinding[Finding(l.Reason)]
			explainsDoubt := reason.Outcome == Unknown && (reason.Step == StepDates || reason.Step == StepStatus)
			if explainsDoubt {
				v.reportOnce(reason.Finding, "")
			} else {
				v.reportOnce(CredentialStatusOther, "")
			}
		}
	case activeCount < len(licences):
		v.report(StatusesDiffer, "")
	default:
		v.markPassed(StepDates)
		v.markPassed(StepStatus)
		v.markPassed(StepFreshness)
	}

	if v.Home.Printed {
		v.report(RegisterHasRecord, "")
	} else if activeCount == len(licences) {
		v.report(HomeConfirmed, "")
	}
}

// maySkip reports whether a verdict can be valid without a step.
func (v *Verdict) maySkip(step Step) bool {
	return step == StepFormat || (v.Basis == BasisHome && slices.Contains([]Step{StepSignature, StepChain}, step))
}
