// Package objections handles objections (异议) to the content of a credential; see docs/objections.md.
//
// The home province owns an objection, and the issuing authority decides it. The filing province stores a copy and refreshes it by
// sending the filing again. Both store it encrypted in their registry. The leader at home derives the marks in the status log from the
// stored objections, so a crash between a decision and its mark loses nothing.
package objections

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/node/services"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/identifier"
)

// Limits of free text, in characters.
const (
	maxItem = 64
	maxText = 500
)

// A State is a stage of an objection.
type State string

// The states.
const (
	Sending   State = "sending"
	Filed     State = "filed"
	Accepted  State = "accepted"
	Checking  State = "checking"
	Refused   State = "refused"
	Corrected State = "corrected"
	Upheld    State = "upheld"
	Unsettled State = "unsettled"
)

var states = map[State]struct {
	zh, en string
	next   []State
}{
	Sending:   {"正在送达发证省", "On its way to the home province", []State{Filed}},
	Filed:     {"已送达，待受理", "Filed; waiting for the issuing authority", []State{Accepted, Refused}},
	Accepted:  {"已受理", "Accepted", []State{Checking, Corrected, Upheld, Unsettled}},
	Checking:  {"情况复杂，延期核查", "Being checked as a hard case", []State{Corrected, Upheld, Unsettled}},
	Refused:   {"不予受理", "Refused", nil},
	Corrected: {"已更正", "Corrected by a new credential", nil},
	Upheld:    {"经核查无误，维持原证照", "The credential is right as it is", nil},
	Unsettled: {"经核查无法确认", "Closed without a finding", nil},
}

func (s State) open() bool              { return len(states[s].next) > 0 }
func (s State) disputes() bool          { return s == Accepted || s == Checking }
func (s State) leadsTo(next State) bool { return slices.Contains(states[s].next, next) }

// A Complaint says what is wrong with a credential. It is personal data.
type Complaint struct {
	Identifier string       `json:"identifier"`        // GB/T 36904
	Item       string       `json:"item"`              // the name of the faulty item, such as certificateHolderName
	Ground     string       `json:"ground"`            // one line
	Evidence   trust.Digest `json:"evidence,omitzero"` // SM3 of a file that the filer keeps
}

// A Decision moves an objection to its next state.
type Decision struct {
	State     State  `json:"state"`
	Note      string `json:"note,omitzero"`      // for the filer; required for refused, upheld and unsettled
	Successor string `json:"successor,omitzero"` // the new identifier; required for corrected
	Supersede bool   `json:"supersede,omitzero"` // with corrected: the cluster logs the final status superseded
}

// An ObjectionStep is an entry in the history of an objection.
type ObjectionStep struct {
	State     State      `json:"state"`
	Time      trust.Time `json:"time"`
	Note      string     `json:"note,omitzero"`
	Successor string     `json:"successor,omitzero"`
}

func (s ObjectionStep) decision() Decision {
	return Decision{State: s.State, Note: s.Note, Successor: s.Successor}
}

// An Objection is an objection as one caller sees it.
type Objection struct {
	ID          trust.Digest    `json:"id"`
	From        trust.Province  `json:"from"`
	Filer       string          `json:"filer"` // 统一社会信用代码, or Holders
	Home        trust.Province  `json:"home"`
	Issuer      string          `json:"issuer"`
	Claim       Complaint       `json:"claim"`
	State       State           `json:"state"`
	ZH          string          `json:"zh"`
	EN          string          `json:"en"`
	Steps       []ObjectionStep `json:"steps"`
	Due         trust.Time      `json:"due,omitzero"` // the last second for the next step
	Overdue     bool            `json:"overdue"`
	Reason      string          `json:"reason,omitzero"`      // why the last exchange with the home province failed
	MarkPending bool            `json:"markPending,omitzero"` // at home: the status log has yet to follow the state
	Next        []State         `json:"next"`                 // the states that the caller may choose
}

// Holders is the filer of the objections that a holder platform sends.
const Holders = services.HolderPlatform

// A Caller is an authenticated client of this province.
type Caller struct {
	Filer  string // 统一社会信用代码, or Holders
	Issuer string // empty unless it is an issuing authority
}

// check returns the issuer that the identifier names. Its errors contain no input.
func (c Complaint) check() (issuer string, _ error) {
	licence, _, err := identifier.ParseLicence(c.Identifier)
	if err != nil {
		return "", trust.BadField("identifier", "want an identifier of GB/T 36904")
	}
	return licence.Issuer, cmp.Or(checkText("item", c.Item, maxItem), checkText("ground", c.Ground, maxText))
}

func (d Decision) check() error {
	if _, known := states[d.State]; !known {
		return trust.BadField("state", "want accepted, refused, checking, corrected, upheld or unsettled")
	}
	if _, _, err := identifier.ParseLicence(d.Successor); d.State == Corrected && err != nil || d.State != Corrected && (d.Successor != "" || d.Supersede) {
		return trust.BadField("successor", "want an identifier of GB/T 36904 with the state corrected, and none otherwise")
	}
	if d.Note != "" || d.State == Refused || d.State == Upheld || d.State == Unsettled {
		return checkText("note", d.Note, maxText)
	}
	return nil
}

func checkText(member, s string, limit int) error {
	control := func(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }
	if strings.TrimSpace(s) == "" || !utf8.ValidString(s) || utf8.RuneCountInString(s) > limit || strings.ContainsFunc(s, control) {
		return trust.BadField(member, "want one line of 1 to %d characters", limit)
	}
	return nil
}
