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

// A Candidate says whose code the input may be. It comes from the signed lists, and has nothing of
// the code.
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

// A Scan is a province's own code with the one member that may be sent it.
type Scan struct {
	Code credential.ForeignCodeError // Text is a bearer secret
	Home pattern.Candidate
}

// ScanOf returns the code behind err, an error of formats.ReadAs, if it has one home that serves
// it. r.Province and r.Pattern choose among several. It is the only way from a client's input to a
// code that may be sent. If it returns false, Unreadable says why.
func ScanOf(view *registry.View, err error, r Request) (Scan, bool) {
	code, found := recognize(view, err)
	home, ok := found.Home(trust.Province(r.Province), r.Pattern)
	if !ok || !home.MaySend || view.UnsupportedFormatVersion() > 0 {
		return Scan{}, false
	}

	return Scan{Code: code, Home: home}, true
}

// recognize returns the one code behind err that somebody claims. It ignores a shop's code in the
// same image, and never chooses between two.
func recognize(view *registry.View, err error) (claimed credential.ForeignCodeError, found pattern.Recognition) {
	if code, ok := errors.AsType[credential.ForeignCodeError](err); ok {
		return code, view.CodePatterns().Recognize(code.Text())
	}

	codes, _ := errors.AsType[credential.MultipleForeignCodesError](err)
	for _, code := range codes {
		r := view.CodePatterns().Recognize(code.Text())
		isClaimed := len(r.Candidates) > 0
		isSecond := isClaimed && len(found.Candidates) > 0
		switch {
		case r.IsConcatenated || isSecond:
			return credential.ForeignCodeError{}, pattern.Recognition{}
		case isClaimed:
			claimed = code
			found = r
		}
	}

	return claimed, found
}

// recognized returns the verdict on a province's own code without its home's answer, or nil if err
// is not about one.
func recognized(view *registry.View, err error, in Input) *Verdict {
	_, found := recognize(view, err)
	if len(found.Candidates) == 0 && !found.IsConcatenated {
		return nil
	}

	v := newVerdict(in)
	v.Basis = ""
	v.Evidence.NationalList = view.National.Sequence
	if found.IsConcatenated {
		v.report(
			SeveralCredentials,
			"two scans have run together, or the keyboard has changed one; clear the field and scan once",
		)
		return v.conclude()
	}

	code := CodeAmbiguous
	if home, ok := found.Home(trust.Province(in.Province), in.Pattern); ok {
		code = whyUnsent(home)
		found.Candidates = []pattern.Candidate{home}

		// Without its trust list, a pack cannot tell that the province does not serve the code.
		p := listedProvince(view, home.Province)
		outsidePack := in.Offline && p != nil && p.List == nil
		if outsidePack && code == CodeNotServed {
			code = whyUnsent(pattern.Candidate{Pattern: home.Pattern, MaySend: true})
		}

		v.pass(StepStructure)
	}

	var names []string
	for _, c := range found.Candidates {
		candidate := Candidate{
			Province:   c.Province,
			ProvinceZH: "国家部委",
			ProvinceEN: "a ministry",
			Pattern:    c.Pattern.ID,
			Name:       c.Pattern.Name,
			Kind:       c.Pattern.Kind,
			Served:     c.MaySend,
			App:        c.App,
		}
		if entry, listed := view.National.Province(c.Province); listed && c.App == "" {
			candidate.ProvinceZH = entry.NameZH
			candidate.ProvinceEN = entry.NameEN
		}

		v.Candidates = append(v.Candidates, candidate)
		names = append(names, candidate.String())
	}

	v.report(code, strings.Join(names, "; "))
	return v.conclude()
}

func whyUnsent(home pattern.Candidate) Finding {
	switch {
	case home.App != "":
		return CodeNeedsApp
	case !home.MaySend:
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
