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

// The codes of a verdict by the home's word.
var (
	HomeVouches       = define("home-vouches", StepStatus, Passed, "结论依据发证省的在线答复，而不是签名", "The result rests on the home province's answer, not on a signature.", nothing)
	RegisterHasRecord = define("register-has-record", StepSignature, Unknown, "登记簿中有这条记录；印刷的码人人可以复制，不能证明纸件真实", "The register has this record. Anybody can copy a printed code, so it does not prove the paper.", comparePaper)
	RegisterSilent    = define("register-shows-nothing", StepStatus, Unknown, "登记簿中没有这条记录，或未向本单位开放此类证照", "The register has no such record, or does not show its type to this office.", askAboutPaper)
	CodeNeedsPurpose  = define("code-needs-purpose", StepStatus, Unknown, "未填写用途，此码没有送往发证省", "No purpose was stated, so the code was not sent to its home province.", statePurpose)
	CodeUnknown       = define("code-unknown", StepStatus, Unknown, "发证省查不到此码", "The home province does not know this code.", freshCodeOrIssuer)
	CodeUsed          = define("code-used", StepStatus, Unknown, "此码已经用过", "This code has been used already.", refreshCode)
	CodeOfAnother     = define("code-of-another", StepStatus, Unknown, "此码不能证实所问的持证人或证照", "The code does not confirm the holder or credential that was asked about.", ownCode)
	CodeNotAllowed    = define("code-not-allowed", StepStatus, Unknown, "发证省未向本单位开放此码所示的证照", "The home province has not opened this code's credentials to this office.", askHomeForRight)
	CodeLimited       = define("code-limited", StepStatus, Unknown, "本单位查不到的码过多，发证省暂停答复", "This office has sent too many unknown codes; the home province has paused its answers.", afterTheHour)
	HomeSilent        = define("home-silent", StepStatus, Unknown, "发证省没有给出可用的答复", "The home province gave no usable answer.", freshCodeLater)
	LicencesDiffer    = define("licences-differ", StepStatus, Unknown, "此码所示的几份证照状态不一", "The credentials that this code shows have different statuses.", readEach)
)

// Advice for codes that their home has answered.
var (
	comparePaper = Advice{
		"请逐项核对纸件与这里列出的内容，并查验纸件本身。",
		"Compare the paper with each field shown here, and inspect the paper itself.",
	}
	askAboutPaper = Advice{
		"请向发证机关核实这份纸件。仅凭这一结果不能认定纸件是伪造的。",
		"Ask the issuing authority about this paper. This result alone does not show that it is forged.",
	}
	statePurpose = Advice{
		"请填写办理事项，再扫一次。",
		"State the purpose, and scan the code again.",
	}
	freshCodeOrIssuer = Advice{
		"请持证人刷新后再出示。仍查不到时，请向发证机关核实。",
		"Ask the holder for a fresh code. If that is unknown too, ask the authority that issued the credential.",
	}
	ownCode = Advice{
		"请核对填写的姓名、号码和证照类型，并请持证人出示本人该证照的码。",
		"Check the name, number and type that were entered, and ask for the holder's own code for that credential.",
	}
	askHomeForRight = Advice{
		"问题不在证照，请勿因此拒绝持证人。请改用其他办法核实；本单位可向发证省申请权限。",
		"This is not about the credential: do not turn the holder away for it. Check by other means; your office can ask the home province for the right.",
	}
	afterTheHour = Advice{
		"请在下一个整点后再试，并告知本节点的运维人员。其间用其他办法核实。",
		"Try again after the full hour, and tell the operator of this node. Check by other means until then.",
	}
	freshCodeLater = Advice{
		"请持证人刷新后再扫一次，刚才的码可能已被用掉。仍不行时，请向发证机关核实。",
		"Ask the holder for a fresh code, because this one may be spent. If that fails too, ask the authority that issued the credential.",
	}
	readEach = Advice{
		"请看下面每份证照的状态，只采信有效的。",
		"Read the status of each credential below, and rely only on those in force.",
	}
)

// barredBy maps the statuses of an answer that are not in force to their codes.
var barredBy = map[string]Code{query.Revoked: CredentialRevoked, query.Suspended: CredentialSuspended, query.Expired: Expired, query.NotYetValid: NotYetValid}

// OfHome returns the verdict on a province's own code. q is the query about it, and a the answer, which the caller has authenticated.
// The result is Valid only for a live code whose licences are all in force and match what q states. It is Invalid only for an expired
// code, or if none of the licences is in force.
func OfHome(view *registry.View, in Input, code HomeAnswer, q *query.Query, a *query.Answer) *Verdict {
	v := newVerdict(in)
	v.Basis, v.Home = ByHome, &code
	code.Query, code.Province, code.Compared = a.ID, q.Home, stated(q)
	if p := listedProvince(view, q.Home); p != nil {
		code.ProvinceZH, code.ProvinceEN = p.Entry.NameZH, p.Entry.NameEN
		v.Evidence.NationalList = view.National.Sequence
		if p.List != nil {
			v.Evidence.TrustList = &ListVersion{Epoch: p.List.Epoch, Version: p.List.Number}
		}
	}
	v.pass(StepStructure)
	licences, err := a.Shown()
	if view != nil {
		nameShown(view.National, licences)
	}
	switch detail := strings.TrimSpace(string(a.Outcome) + " " + a.Reason); {
	case a.Outcome == query.NotFound && code.Printed:
		v.report(RegisterSilent, "")
	case a.Outcome == query.NotFound:
		v.report(CodeUnknown, "")
	case a.Outcome == query.NotAllowed && a.Reason == query.ReasonCodeEnded:
		v.report(CodeEnded, "")
	case a.Outcome == query.NotAllowed && a.Reason == query.ReasonCodeSpent:
		v.report(CodeUsed, "")
	case a.Outcome == query.NotAllowed:
		v.report(CodeNotAllowed, detail)
	case a.Outcome == query.Limited && a.Reason == "too-many-guesses":
		v.report(CodeLimited, "")
	case a.Outcome == query.Malformed && a.Reason == "purpose-needed":
		v.report(CodeNeedsPurpose, "")
	case a.Outcome != query.Answered || err != nil:
		v.report(HomeSilent, detail)
	case len(licences) == 0 || code.Compared != nil && a.Match != query.Same:
		code.Match = a.Match
		v.report(CodeOfAnother, "")
	default:
		code.Match, code.Licences = a.Match, licences
		v.judgeShown()
	}
	return v.conclude()
}

// stated names the members by which q describes a licence.
func stated(q *query.Query) (names []string) {
	for _, m := range [][2]string{{"name", q.Holder.Name}, {"number", q.Holder.Number}, {"type", q.Type}} {
		if strings.TrimSpace(m[1]) != "" {
			names = append(names, m[0])
		}
	}
	return names
}

// judgeShown reports the statuses. One licence in force does not vouch for another that the clerk may be interested in.
func (v *Verdict) judgeShown() {
	all, active, barred := v.Home.Licences, 0, 0
	for _, l := range all {
		if l.Status == query.Active {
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
	case active+barred == 0:
		for _, l := range all {
			if r := reasons[Code(l.Reason)]; r.Outcome == Unknown && (r.Step == StepDates || r.Step == StepStatus) {
				v.once(r.Code, "")
			} else {
				v.once(CredentialStatusOther, "")
			}
		}
	case active < len(all):
		v.report(LicencesDiffer, "")
	default:
		v.pass(StepDates)
		v.pass(StepStatus)
		v.pass(StepFreshness)
	}
	if v.Home.Printed {
		v.report(RegisterHasRecord, "")
	} else if active == len(all) {
		v.report(HomeVouches, "")
	}
}

// maySkip reports whether a verdict can be valid without a step.
func (v *Verdict) maySkip(step Step) bool {
	return step == StepFormat || v.Basis == ByHome && slices.Contains([]Step{StepSignature, StepChain}, step)
}
