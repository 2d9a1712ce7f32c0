// Package objections handles objections (异议): claims that the content of a credential is wrong
// (docs/formats/objection.md).
//
// An objection may be filed in any province. The credential's home province owns it, and the
// issuing authority decides it, which may take days. The filing province stores a copy and polls by
// sending the same filing again: the first filing to arrive creates the objection, and each answer
// lists the steps so far. Both provinces store the objection encrypted in their Raft state, because
// it is personal data.
//
// The status log shows verifiers that a credential is disputed. The leader of the home province
// derives these events from the stored objections, and does not write them as part of a decision. A
// crash between a decision and its event therefore loses nothing.
package objections

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// Length limits for free text, in characters.
const (
	maxItemChars = 64
	maxTextChars = 500
)

var stateInfos = map[api.ObjectionState]struct {
	zh, en     string
	nextStates []api.ObjectionState
}{
	api.ObjectionSending: {
		"正在送达发证省",
		"On its way to the home province",
		[]api.ObjectionState{api.ObjectionFiled},
	},
	api.ObjectionFiled: {
		"已送达，待受理",
		"Filed; waiting for the issuing authority",
		[]api.ObjectionState{api.ObjectionAccepted, api.ObjectionRefused},
	},
	api.ObjectionAccepted: {
		"已受理",
		"Accepted",
		[]api.ObjectionState{
			api.ObjectionChecking,
			api.ObjectionCorrected,
			api.ObjectionUpheld,
			api.ObjectionUnsettled,
		},
	},
	api.ObjectionChecking: {
		"情况复杂，延期核查",
		"Complex case under extended review",
		[]api.ObjectionState{api.ObjectionCorrected, api.ObjectionUpheld, api.ObjectionUnsettled},
	},
	api.ObjectionRefused:   {"不予受理", "Refused", nil},
	api.ObjectionCorrected: {"已更正", "Corrected by a new credential", nil},
	api.ObjectionUpheld:    {"经核查无误，维持原证照", "The credential is correct as issued", nil},
	api.ObjectionUnsettled: {"经核查无法确认", "Closed without a finding", nil},
}

func isOpen(s api.ObjectionState) bool { return len(stateInfos[s].nextStates) > 0 }

func marksCredentialDisputed(s api.ObjectionState) bool {
	return s == api.ObjectionAccepted || s == api.ObjectionChecking
}

func canTransition(s, next api.ObjectionState) bool {
	return slices.Contains(stateInfos[s].nextStates, next)
}

func decisionOf(s api.ObjectionStep) api.Decision {
	return api.Decision{State: s.State, Note: s.Note, Successor: s.Successor}
}

// HolderPlatformFiler is the filer of the objections that a holder platform sends.
const HolderPlatformFiler = home.HolderPlatform

// A Caller is an authenticated client of this province.
type Caller struct {
	Filer  string // 统一社会信用代码, or HolderPlatformFiler
	Issuer string // empty unless the caller is an issuing authority
}

// checkComplaint validates c and returns the issuer named in its identifier. The errors do not
// quote the input.
func checkComplaint(c api.Complaint) (issuer string, _ error) {
	licence, _, err := identifier.ParseLicence(c.Identifier)
	if err != nil {
		return "", trust.BadField("identifier", "must be a GB/T 36904 identifier")
	}

	if err := checkText("item", c.Item, maxItemChars); err != nil {
		return licence.Issuer, err
	}

	return licence.Issuer, checkText("ground", c.Ground, maxTextChars)
}

func checkDecision(d api.Decision) error {
	if _, known := stateInfos[d.State]; !known {
		return trust.BadField("state", "must be accepted, refused, checking, corrected, upheld or unsettled")
	}

	_, _, err := identifier.ParseLicence(d.Successor)
	isSuccessorInvalid := d.State == api.ObjectionCorrected && err != nil
	isSuccessorUnexpected := d.State != api.ObjectionCorrected && (d.Successor != "" || d.Supersede)
	if isSuccessorInvalid || isSuccessorUnexpected {
		return trust.BadField("successor",
			"must be a GB/T 36904 identifier if the state is corrected, and empty otherwise")
	}

	if d.Note != "" ||
		d.State == api.ObjectionRefused ||
		d.State == api.ObjectionUpheld ||
		d.State == api.ObjectionUnsettled {
		return checkText("note", d.Note, maxTextChars)
	}

	return nil
}

func checkText(member, s string, limit int) error {
	isControl := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	if strings.TrimSpace(s) == "" ||
		!utf8.ValidString(s) ||
		utf8.RuneCountInString(s) > limit ||
		strings.ContainsFunc(s, isControl) {
		return trust.BadField(member, "must be a single line of 1 to %d characters", limit)
	}

	return nil
}
