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
	BySignature Basis = "signature" // the verifier has checked the credential itself
	ByHome      Basis = "home"      // the home province has answered about its own code, or failed to
)

// A HomeAnswer is what the home province said about one of its codes. It never contains the code.
type HomeAnswer struct {
	Query      string         `json:"query"` // its ID, as in the holder's record of use
	Province   trust.Province `json:"province"`
	ProvinceZH string         `json:"provinceZh"`
	ProvinceEN string         `json:"provinceEn"`
	Pattern    string         `json:"pattern"`
	Name       string         `json:"name"`              // of the pattern, such as 随申码
	Printed    bool           `json:"printed,omitzero"`  // anybody can copy or compute the code
	Compared   []string       `json:"compared,omitzero"` // what the request stated: name, number, type
	Match      query.Match    `json:"match,omitzero"`    // of these with the licences: same, different or cannot-tell
	Licences   []query.Shown  `json:"licences,omitzero"` // what the home releases; personal data
}

// barredBy maps the statuses of an answer that are not in force to their findings.
var barredBy = map[string]Finding{
	query.StatusRevoked:     CredentialRevoked,
	query.StatusSuspended:   CredentialSuspended,
	query.StatusExpired:     Expired,
	query.StatusNotYetValid: NotYetValid,
}

// OfHome returns the verdict on a province's own code. q is the query about it, and a the answer,
// which the caller has authenticated. The result is Valid only for a live code whose licences are
// all in force and match what q states. It is Invalid only for an expired code, or if none of the
// licences is in force.
func OfHome(view *registry.View, in Input, code HomeAnswer, q *query.Query, a *query.Answer) *Verdict {
	v := newVerdict(in)
	v.Basis = ByHome
	v.Home = &code
	code.Query = a.ID
	code.Province = q.Home
	code.Compared = statedMembers(q)
	if p := listedProvince(view, q.Home); p != nil {
		code.ProvinceZH = p.Entry.NameZH
		code.ProvinceEN = p.Entry.NameEN
		v.Evidence.NationalList = view.National.Sequence
		if p.List != nil {
			v.Evidence.TrustList = &ListVersion{Epoch: p.List.Epoch, Version: p.List.Number}
		}
	}

	v.pass(StepStructure)
	licences, err := a.ShownLicences()
	if view != nil {
		nameShown(view.National, licences)
	}

	switch detail := strings.TrimSpace(string(a.Outcome) + " " + a.Reason); {
	case a.Outcome == query.NotFound && code.Printed:
		v.report(RegisterShowsNothing, "")
	case a.Outcome == query.NotFound:
		v.report(CodeUnknown, "")
	case a.Outcome == query.NotAllowed && a.Reason == query.ReasonCodeEnded:
		v.report(CodeEnded, "")
	case a.Outcome == query.NotAllowed && a.Reason == query.ReasonCodeSpent:
		v.report(CodeUsed, "")
	case a.Outcome == query.NotAllowed:
		v.report(CodeNotAllowed, detail)
	case a.Outcome == query.Limited && a.Reason == "too-many-guesses":
		v.report(CodeRateLimited, "")
	case a.Outcome == query.Malformed && a.Reason == "purpose-needed":
		v.report(CodeNeedsPurpose, "")
	case a.Outcome != query.Answered || err != nil:
		v.report(HomeUnavailable, detail)
	case len(licences) == 0 || (code.Compared != nil && a.Match != query.Same):
		code.Match = a.Match
		v.report(CodeOfAnother, "")
	default:
		code.Match = a.Match
		code.Licences = licences
		v.judgeShown()

		lacksPhoto := func(l query.Shown) bool { return l.PhotoOmitted && l.Status == query.StatusActive }
		if slices.ContainsFunc(licences, lacksPhoto) {
			v.report(PhotoOmitted, "")
		}
	}

	return v.conclude()
}

// statedMembers names the members by which q describes a licence.
func statedMembers(q *query.Query) (names []string) {
	for _, m := range [][2]string{{"name", q.Holder.Name}, {"number", q.Holder.Number}, {"type", q.Type}} {
		if strings.TrimSpace(m[1]) != "" {
			names = append(names, m[0])
		}
	}

	return names
}

// judgeShown judges the statuses of the licences in the home province's answer. They pass only if
// all are active, because the clerk may be interested in any of them.
func (v *Verdict) judgeShown() {
	all := v.Home.Licences
	active := 0
	barred := 0
	for _, l := range all {
		if l.Status == query.StatusActive {
			active++
		} else if barredBy[l.Status] != "" {
			barred++
		}
	}

	v.pass(StepStanding)
	v.pass(StepGrant)
	switch {
	case barred == len(all):
		for _, l := range all {
			v.once(barredBy[l.Status], "")
		}

		return
	case active == 0 && barred == 0:
		// The home may say why a status is unknown. Any other finding could change the result.
		for _, l := range all {
			r := reasons[Finding(l.Reason)]
			explainsDoubt := r.Outcome == Unknown && (r.Step == StepDates || r.Step == StepStatus)
			if explainsDoubt {
				v.once(r.Finding, "")
			} else {
				v.once(CredentialStatusOther, "")
			}
		}
	case active < len(all):
		v.report(StatusesDiffer, "")
	default:
		v.pass(StepDates)
		v.pass(StepStatus)
		v.pass(StepFreshness)
	}

	if v.Home.Printed {
		v.report(RegisterHasRecord, "")
	} else if active == len(all) {
		v.report(HomeConfirmed, "")
	}
}

// maySkip reports whether a verdict can be valid without a step.
func (v *Verdict) maySkip(step Step) bool {
	return step == StepFormat || (v.Basis == ByHome && slices.Contains([]Step{StepSignature, StepChain}, step))
}
