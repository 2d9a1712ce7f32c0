package api

import "github.com/hutong-project/hutong/trust"

// Counts says who verified whose licences in a period, from the members' signed daily reports (docs/coordinate/counts.md). It is the
// response of GET /v1/country/counts, which needs an operator's token. GET /v1/country/counts.csv has all rows of the same reports.
//
// Both take days (1 to 35, default 7) and until (the last day, default the newest whose reports are due). The first also takes
// today=true instead. Days are those of China Standard Time, written as 2026-12-27. No figure adds up the claims of several members.
type Counts struct {
	From  string `json:"from"`
	Until string `json:"until"` // inclusive
	// Running is set for today=true. Only the node's own cluster then has figures. They are unsigned, and no count is merged.
	Running  bool           `json:"running,omitzero"`
	Summary  Sentence       `json:"summary"`
	Warnings []Sentence     `json:"warnings"`
	Members  []CountsMember `json:"members"` // all of the national list, in its order: the rows and the columns of the matrix
}

// A CountsMember is one row of the matrix: the verdicts that one member gave.
type CountsMember struct {
	Code   trust.Province `json:"code"`
	NameZH string         `json:"nameZh"`
	NameEN string         `json:"nameEn"`
	Host   trust.Province `json:"host,omitzero"` // a hosted member gives no verdicts and owes no report

	Reported int      `json:"reported"` // days whose reports are in the figures; if it is 0, the figures are unknown, not zero
	Missing  []string `json:"missing"`  // days for which it owes a report and this node has no valid one
	Partial  []string `json:"partial"`  // reported days that lack the counts of some of its nodes
	Absurd   []string `json:"absurd"`   // days whose reports claim impossible counts and are left out

	Total   Tally        `json:"total"`        // the cells, Unknown and Small together
	Unknown Tally        `json:"unknown"`      // input that is unreadable or names no member
	Small   uint64       `json:"small"`        // verdicts merged across provinces, each of which had fewer than 10 on the day
	Few     bool         `json:"few,omitzero"` // some report left out 1 to 9 verdicts, too few even for Small
	Cells   []CountsCell `json:"cells"`        // in ascending order; a province without a cell had fewer than 10 on each reported day
}

// A CountsCell is the verdicts of one member on the licences of one province.
type CountsCell struct {
	Home  trust.Province `json:"home"`
	Tally Tally          `json:"tally"` // as the verifier reports them
	// Compared is absent if there is no day for which both sides report records of use.
	Compared *Comparison `json:"compared,omitzero"`
}

// A Comparison sets the two sides' counts of records of use side by side, for the days that both have reported.
type Comparison struct {
	Days     int   `json:"days"`
	Sent     Tally `json:"sent"`             // the verifier's verdicts that left a record; a forgery leaves none
	Received Tally `json:"received"`         // the records that the home has
	Differs  bool  `json:"differs,omitzero"` // by more than merging and short delays explain; there is a warning
}

// A Tally counts verdicts by result. Checks = Valid + Failed + Merged.
type Tally struct {
	Checks  uint64 `json:"checks"`
	Valid   uint64 `json:"valid"`
	Failed  uint64 `json:"failed"`  // invalid, indeterminate or not read
	Invalid uint64 `json:"invalid"` // the part of Failed with the result invalid
	Merged  uint64 `json:"merged"`  // their results are withheld, because some result had fewer than 10 on the day
}
