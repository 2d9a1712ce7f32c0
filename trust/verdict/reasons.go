package verdict

import (
	"cmp"
	"maps"
	"slices"
)

// A Code says what somebody should do about a reason. All reasons with one code have the same
// outcome and advice. Codes are part of the HTTP API, of receipts and of records of use, and do not
// change between releases.
type Code string

// A Finding is the exact cause of a reason, such as a revoked certificate or a lost seal. Findings that
// lead the same person to the same action share a Code, and differ in their step and messages. The
// rules of this package decide by findings, so regrouping the codes cannot change a result. Findings
// may change between releases, and a node of 1.0.0-rc.1 sends none, so a client compares the Code.
type Finding string

// The tables that codes.go fills. They are read-only after package initialization.
var (
	codes   = map[Code]*definition{}
	reasons = map[Finding]Reason{} // without a detail
)

// A definition is a code with its outcome, its advice, and messages that are true of all its findings.
type definition Reason

func define(code Code, outcome Outcome, zh, en string, advice Advice) *definition {
	if codes[code] != nil {
		panic("verdict: code " + code + " is defined twice")
	}

	codes[code] = &definition{Code: code, Outcome: outcome, ZH: zh, EN: en, Advice: advice}
	return codes[code]
}

// finding declares one of the findings of d.
func (d *definition) finding(f Finding, step Step, zh, en string) Finding {
	if _, exists := reasons[f]; exists {
		panic("verdict: finding " + f + " is defined twice")
	}

	reasons[f] = Reason{Code: d.Code, Finding: f, Step: step, Outcome: d.Outcome, ZH: zh, EN: en, Advice: d.Advice}
	return f
}

// only declares the finding of d that has the name and the messages of the code.
func (d *definition) only(step Step) Finding { return d.finding(Finding(d.Code), step, d.ZH, d.EN) }

// Reason returns the reason that reports f, without a detail.
func (f Finding) Reason() Reason { return reasons[f] }

// Message returns the Chinese and English messages of a code, and whether the code exists. They serve
// receipts and records, which keep only codes; a Reason has the more exact messages of its finding.
func Message(code Code) (zh, en string, ok bool) {
	d, ok := codes[code]
	if !ok {
		return "", "", false
	}

	return d.ZH, d.EN, true
}

// Table returns the reasons of all findings, sorted by outcome (worst first), then by code, then by
// finding.
func Table() []Reason {
	return slices.SortedFunc(maps.Values(reasons), func(a, b Reason) int {
		return cmp.Or(b.Outcome.rank()-a.Outcome.rank(), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Finding, b.Finding))
	})
}

// Advice tells the person who checks a credential what to do about a reason.
type Advice struct {
	ZH string `json:"zh"`
	EN string `json:"en"`
}
