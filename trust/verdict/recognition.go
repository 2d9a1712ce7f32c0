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

// A Candidate names a possible issuer of a scanned code. It comes from the signed lists, and
// contains no part of the code.
type Candidate struct {
	Province   trust.Province `json:"province"`
	ProvinceZH string         `json:"provinceZh"`
	ProvinceEN string         `json:"provinceEn"`
	Pattern    string         `json:"pattern,omitzero"` // absent if no pattern of the province fits
	Name       string         `json:"name,omitzero"`    // the name of the pattern, such as 随申码
	Kind       pattern.Kind   `json:"kind"`             // live or printed
	Served     bool           `json:"served"`           // a node can ask the province about the code
	App        string         `json:"app,omitzero"`     // the official app to use instead
}

// A ScannedCode is a province's own code, together with the only member of the federation to which
// it may be sent.
type ScannedCode struct {
	Code credential.ForeignCodeError // Text is a bearer secret
	Home pattern.Candidate
}

// ExtractScannedCode returns the code contained in err, an error from formats.ReadAs, if the code
// has a single home that serves it. r.Province and r.Pattern choose among several homes. This is
// the only way to turn a client's input into a code that may be sent. If it returns false,
// JudgeReadError gives the reason.
func ExtractScannedCode(view *registry.View, err error, r Request) (ScannedCode, bool) {
	code, recognition := recognizeCode(view, err)
	home, ok := recognition.SelectHome(trust.Province(r.Province), r.Pattern)
	if !ok || !home.MaySend || view.UnsupportedFormatVersion() > 0 {
		return ScannedCode{}, false
	}

	return ScannedCode{Code: code, Home: home}, true
}

// recognizeCode returns the only code in err that a province or ministry claims. It ignores a
// shop's code in the same image, and never chooses between two claimed codes.
func recognizeCode(
	view *registry.View,
	err error,
) (claimedCode credential.ForeignCodeError, recognition pattern.Recognition) {
	if code, ok := errors.AsType[credential.ForeignCodeError](err); ok {
		return code, view.CodePatterns().Recognize(code.Text())
	}

	codes, _ := errors.AsType[credential.MultipleForeignCodesError](err)
	for _, code := range codes {
		r := view.CodePatterns().Recognize(code.Text())
		isClaimed := len(r.Candidates) > 0
		isSecondClaimedCode := isClaimed && len(recognition.Candidates) > 0
		switch {
		case r.IsConcatenated || isSecondClaimedCode:
			return credential.ForeignCodeError{}, pattern.Recognition{}
		case isClaimed:
			claimedCode = code
			recognition = r
		}
	}

	return claimedCode, recognition
}

// judgeRecognizedCode returns the verdict on a province's own code when there is no response from
// its home, or nil if err does not contain such a code.
func judgeRecognizedCode(view *registry.View, err error, input Input) *Verdict {
	_, recognition := recognizeCode(view, err)
	if len(recognition.Candidates) == 0 && !recognition.IsConcatenated {
		return nil
	}

	v := newVerdict(input)
	v.Basis = ""
	v.Evidence.NationalList = view.National.Sequence
	if recognition.IsConcatenated {
		v.report(SeveralCredentials,
			"two scans were joined together, or keyboard input altered the scan; clear the field and scan once")
		return v.conclude()
	}

	finding := CodeAmbiguous
	if home, ok := recognition.SelectHome(trust.Province(input.Province), input.Pattern); ok {
		finding = unsentCodeFinding(home)
		recognition.Candidates = []pattern.Candidate{home}
		v.markPassed(StepStructure)
	}

	var names []string
	for _, match := range recognition.Candidates {
		candidate := Candidate{
			Province:   match.Province,
			ProvinceZH: "国家部委",
			ProvinceEN: "a ministry",
			Pattern:    match.Pattern.ID,
			Name:       match.Pattern.Name,
			Kind:       match.Pattern.Kind,
			Served:     match.MaySend,
			App:        match.App,
		}
		if entry, isListed := view.National.Province(match.Province); isListed && match.App == "" {
			candidate.ProvinceZH = entry.NameZH
			candidate.ProvinceEN = entry.NameEN
		}

		v.Candidates = append(v.Candidates, candidate)
		names = append(names, candidate.String())
	}

	v.report(finding, strings.Join(names, "; "))
	return v.conclude()
}

func unsentCodeFinding(home pattern.Candidate) Finding {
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
