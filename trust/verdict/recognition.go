package verdict

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// A Candidate says whose code the input may be. It comes from the signed lists, and has nothing of the code.
type Candidate struct {
	Province   trust.Province `json:"province"`
	ProvinceZH string         `json:"provinceZh"`
	ProvinceEN string         `json:"provinceEn"`
	Pattern    string         `json:"pattern,omitzero"` // absent if no pattern of the province fits
	Name       string         `json:"name,omitzero"`    // of the pattern, such as 随申码
	Kind       pattern.Kind   `json:"kind"`             // live or printed
	Served     bool           `json:"served"`           // a node can ask the province about the code
	App        string         `json:"app,omitzero"`     // the official app to use instead
}

// The codes of a province's own code that was recognized, and not sent anywhere.
var (
	CodeNeedsHome = define("code-needs-home", StepStatus, Unknown, "这是省份或部委自己的码，须联网向发码方核验", "This is a province's or ministry's own code. It must be checked online with its home.", askItsHome)
	CodePrinted   = define("code-printed", StepSignature, Unknown, "这是印刷的码，没有签名，不能证明纸件真实", "This is a printed code without a signature. It does not prove the paper.", askTheRegister)
	CodeAmbiguous = define("code-ambiguous", StepStructure, Unknown, "无法确定这是哪里的码，没有送往任何省份", "It is not certain whose code this is, so it was sent nowhere.", nameTheProvince)
	CodeNotServed = define("code-not-served", StepStatus, Unknown, "发码方目前不受理这种码的核验", "The home of this code does not serve codes of this shape now.", otherThanThisCode)
	CodeNeedsApp  = define("code-needs-app", StepStatus, Unknown, "发码的部委尚未接入，此码须用其官方应用核验", "The ministry of this code has not joined. Only its official app can check the code.", officialApp)
)

// Advice for recognized codes.
var (
	askItsHome = Advice{
		"请联网，以本单位的身份登录并填写办理事项，再单独扫一次。请勿打开、拍照或转发此码：拿到它的人可以冒用持证人。",
		"Go online, sign in for your office, state the purpose, and scan this code by itself. Do not open, photograph or forward it: whoever has it can pass for the holder.",
	}
	askTheRegister = Advice{
		"请联网，以本单位的身份登录并填写办理事项，查询登记簿后与纸件逐项核对；或请持证人出示电子证照。请勿打开码中的网址。",
		"Go online, sign in for your office and state the purpose to compare the paper with the register, or ask for the electronic credential. Do not open the address in the code.",
	}
	nameTheProvince = Advice{
		"请询问持证人用的是哪里的应用，在列出的候选中选定后再核验。请勿逐个尝试。",
		"Ask the holder whose app shows the code, and choose that candidate. Do not try one after another.",
	}
	otherThanThisCode = Advice{
		"请重新扫描一次。结果相同时，请持证人出示带电子签章的证照文件，或向发证机关核实。请勿因此拒绝持证人，也不要打开码中的网址。",
		"Scan it once more. If the answer is the same, ask for the sealed file, or ask the issuing authority. Do not turn the holder away for it, and do not open the address in the code.",
	}
	officialApp = Advice{
		"请用这里列出的官方应用或网站核验，请勿因此拒绝持证人。",
		"Check it with the official app or site that is named here. Do not turn the holder away for it.",
	}
)

// A Scan is a province's own code with the one member that may be sent it.
type Scan struct {
	Code credential.Foreign // Text is a bearer secret
	Home pattern.Candidate
}

// ScanOf returns the code behind err, an error of formats.ReadAs, if it has one home that serves it. r.Province and r.Pattern choose among
// several. It is the only way from a client's input to a code that may be sent. If it returns false, Unreadable says why.
func ScanOf(view *registry.View, err error, r Request) (Scan, bool) {
	code, found := recognize(view, err)
	home, ok := found.Home(trust.Province(r.Province), r.Pattern)
	if !ok || !home.Served || view.UnreadFormat() > 0 {
		return Scan{}, false
	}
	return Scan{Code: code, Home: home}, true
}

// recognize returns the one code behind err that somebody claims. It ignores a shop's code in the same image, and never chooses between two.
func recognize(view *registry.View, err error) (claimed credential.Foreign, found pattern.Recognition) {
	if code, ok := errors.AsType[credential.Foreign](err); ok {
		return code, view.Patterns().Recognize(code.Text())
	}
	codes, _ := errors.AsType[credential.ManyForeign](err)
	for _, code := range codes {
		switch r := view.Patterns().Recognize(code.Text()); {
		case r.Several || len(r.Candidates) > 0 && len(found.Candidates) > 0:
			return credential.Foreign{}, pattern.Recognition{}
		case len(r.Candidates) > 0:
			claimed, found = code, r
		}
	}
	return claimed, found
}

// recognized returns the verdict on a province's own code without its home's answer, or nil if err is not about one.
func recognized(view *registry.View, err error, in Input) *Verdict {
	_, found := recognize(view, err)
	if len(found.Candidates) == 0 && !found.Several {
		return nil
	}
	v := newVerdict(in)
	v.Basis, v.Evidence.NationalList = "", view.National.Sequence
	if found.Several {
		v.report(SeveralCredentials, "two scans have run together, or the keyboard has changed one; clear the field and scan once")
		return v.conclude()
	}
	code := CodeAmbiguous
	if home, ok := found.Home(trust.Province(in.Province), in.Pattern); ok {
		code, found.Candidates = whyUnsent(home), []pattern.Candidate{home}
		if p := listedProvince(view, home.Province); in.Offline && code == CodeNotServed && p != nil && p.List == nil {
			code = whyUnsent(pattern.Candidate{Pattern: home.Pattern, Served: true}) // the pack does not cover the province
		}
		v.pass(StepStructure)
	}
	var names []string
	for _, c := range found.Candidates {
		is := Candidate{
			Province: c.Province, ProvinceZH: "国家部委", ProvinceEN: "a ministry",
			Pattern: c.Pattern.ID, Name: c.Pattern.Name, Kind: c.Pattern.Kind, Served: c.Served, App: c.App,
		}
		if entry, listed := view.National.Province(c.Province); listed && c.App == "" {
			is.ProvinceZH, is.ProvinceEN = entry.NameZH, entry.NameEN
		}
		v.Candidates = append(v.Candidates, is)
		names = append(names, is.String())
	}
	v.report(code, strings.Join(names, "; "))
	return v.conclude()
}

func whyUnsent(home pattern.Candidate) Code {
	switch {
	case home.App != "":
		return CodeNeedsApp
	case !home.Served:
		return CodeNotServed
	case home.Pattern.Kind == pattern.Printed:
		return CodePrinted
	}
	return CodeNeedsHome
}

// String names the candidate for a reason's detail, such as "随申码 (上海 310000)".
func (c Candidate) String() string {
	text := fmt.Sprintf("%s (%s %s)", cmp.Or(c.Name, "?"), c.ProvinceZH, c.Province)
	if c.App != "" {
		text += " → " + c.App
	}
	return text
}
