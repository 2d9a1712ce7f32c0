package api

import "github.com/hutong-project/hutong/trust"

// An ObjectionState is a stage of an objection.
type ObjectionState string

// The states.
const (
	ObjectionSending   ObjectionState = "sending"
	ObjectionFiled     ObjectionState = "filed"
	ObjectionAccepted  ObjectionState = "accepted"
	ObjectionChecking  ObjectionState = "checking"
	ObjectionRefused   ObjectionState = "refused"
	ObjectionCorrected ObjectionState = "corrected"
	ObjectionUpheld    ObjectionState = "upheld"
	ObjectionUnsettled ObjectionState = "unsettled"
)

// A Complaint says what is wrong with a credential. It is personal data.
type Complaint struct {
	Identifier string       `json:"identifier"`        // GB/T 36904
	Item       string       `json:"item"`              // the name of the faulty item, such as certificateHolderName
	Ground     string       `json:"ground"`            // the grounds for the objection, in one line
	Evidence   trust.Digest `json:"evidence,omitzero"` // SM3 of a file that the filer keeps
}

// A Decision moves an objection to its next state.
type Decision struct {
	State     ObjectionState `json:"state"`
	Note      string         `json:"note,omitzero"`      // for the filer; required for refused, upheld and unsettled
	Successor string         `json:"successor,omitzero"` // the new identifier; required if State is corrected
	// if State is corrected, makes the cluster log the final status superseded
	Supersede bool `json:"supersede,omitzero"`
}

// An ObjectionStep is an entry in the history of an objection.
type ObjectionStep struct {
	State     ObjectionState `json:"state"`
	Time      trust.Time     `json:"time"`
	Note      string         `json:"note,omitzero"`
	Successor string         `json:"successor,omitzero"`
}

// An Objection is an objection as one caller sees it.
type Objection struct {
	ID      trust.Digest    `json:"id"`
	From    trust.Province  `json:"from"`
	Filer   string          `json:"filer"` // 统一社会信用代码, or holders for a holder platform
	Home    trust.Province  `json:"home"`
	Issuer  string          `json:"issuer"`
	Claim   Complaint       `json:"claim"`
	State   ObjectionState  `json:"state"`
	ZH      string          `json:"zh"`
	EN      string          `json:"en"`
	Steps   []ObjectionStep `json:"steps"`
	Due     trust.Time      `json:"due,omitzero"` // the last second for the next step
	Overdue bool            `json:"overdue"`
	// true if Due counts holidays as working days, because the calendar does not cover that year
	HolidaysUnknown bool `json:"holidaysUnknown,omitzero"`
	// why the last exchange with the home province failed
	Reason string `json:"reason,omitzero"`
	// in the home province, true if the status log does not yet reflect the state
	FlagPending bool `json:"flagPending,omitzero"`
	// the states that the caller may choose
	Next []ObjectionState `json:"next"`
}

// An ObjectionPage is a part of a caller's objections, newest first.
type ObjectionPage struct {
	Objections []Objection  `json:"objections"`
	Next       trust.Digest `json:"next,omitzero"` // the cursor to pass as `before` to get the next page
	// the number of objections omitted from this page because the node does not have their key
	Unreadable int `json:"unreadable,omitzero"`
}
