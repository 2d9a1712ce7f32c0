package verdict

import (
	"cmp"
	"maps"
	"slices"
)

// A Code says what somebody should do about a reason. All reasons with one code have the same
// outcome and advice. Codes are part of the HTTP API, of receipts and of usage records, and do not
// change between releases.
type Code string

// A Finding is the exact cause of a reason, such as a revoked certificate or a lost seal. Findings that
// lead the same person to the same action share a Code, and differ in their step and messages. The
// rules of this package decide by findings, so regrouping the codes cannot change a result. Findings
// may change between releases, so a client compares the Code.
type Finding string

// The tables that codes*.go fill. They are read-only after package initialization.
var (
	definitionsByCode = map[Code]*codeDefinition{}
	reasonsByFinding  = map[Finding]Reason{} // without a detail
)

// A codeDefinition is a code with its outcome, its advice, and messages that are true of all its
// findings.
type codeDefinition Reason

func defineCode(code Code, outcome Outcome, zh, en string, advice Advice) *codeDefinition {
	if definitionsByCode[code] != nil {
		panic("verdict: code " + code + " is defined twice")
	}

	definitionsByCode[code] = &codeDefinition{Code: code, Outcome: outcome, ZH: zh, EN: en, Advice: advice}
	return definitionsByCode[code]
}

// addFinding declares one of the findings of d.
func (d *codeDefinition) addFinding(f Finding, step Step, zh, en string) Finding {
	if _, exists := reasonsByFinding[f]; exists {
		panic("verdict: finding " + f + " is defined twice")
	}

	reasonsByFinding[f] = Reason{
		Code:    d.Code,
		Finding: f,
		Step:    step,
		Outcome: d.Outcome,
		ZH:      zh,
		EN:      en,
		Advice:  d.Advice,
	}
	return f
}

// addDefaultFinding declares the finding of d that has the name and the messages of the code.
func (d *codeDefinition) addDefaultFinding(step Step) Finding {
	return d.addFinding(Finding(d.Code), step, d.ZH, d.EN)
}

// Reason returns the reason that reports f, without a detail.
func (f Finding) Reason() Reason { return reasonsByFinding[f] }

// CodeMessages returns the Chinese and English messages of a code, and whether the code exists. The
// messages are for receipts and records, which keep only codes; a Reason has the more exact
// messages of its finding.
func CodeMessages(code Code) (zh, en string, ok bool) {
	d, ok := definitionsByCode[code]
	if !ok {
		return "", "", false
	}

	return d.ZH, d.EN, true
}

// AllReasons returns the reasons of all findings, sorted by outcome (worst first), then by code,
// then by finding.
func AllReasons() []Reason {
	return slices.SortedFunc(maps.Values(reasonsByFinding), func(a, b Reason) int {
		return cmp.Or(
			b.Outcome.severity()-a.Outcome.severity(),
			cmp.Compare(a.Code, b.Code),
			cmp.Compare(a.Finding, b.Finding),
		)
	})
}

// Advice tells the person who checks a credential what to do about a reason.
type Advice struct {
	ZH string `json:"zh"`
	EN string `json:"en"`
}
