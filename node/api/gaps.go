package api

import "github.com/hutong-project/hutong/trust"

// A GapReport says how many licences in force would be turned away, according to the connectors'
// latest summaries and the trust list in force. No seal has been checked, so the true number may be
// higher, and the report never says how many licences would pass.
type GapReport struct {
	InForce    int `json:"inForce"`    // the rows that say valid and have not expired
	TurnedAway int `json:"turnedAway"` // how many of them would at least be turned away
	// the licences and files that are indeterminate until a person confirms a mass change
	Held   int        `json:"held,omitzero"`
	Causes []GapCause `json:"causes"` // the causes, most frequent first; their counts add up to turnedAway
	// the authorities with licences that would be turned away, the most first, up to the request's limit
	Authorities    []AuthorityGaps `json:"authorities"`
	AuthorityCount int             `json:"authorityCount"` // the number of such authorities
	// the number of sources that have sent a heartbeat but no summary, and whose licences are not counted
	Unreported int `json:"unreported,omitzero"`
	// when the oldest summary was received; absent if there is none
	Oldest trust.Time `json:"oldest,omitzero"`
}

// A GapCause counts the licences in force that would be turned away for one cause.
type GapCause struct {
	// type-not-granted, stray, or the name of a problem in the connector's report
	Cause  string   `json:"cause"`
	Count  int      `json:"count"`
	Why    Sentence `json:"why"`
	Who    Sentence `json:"who"`    // who must act
	Remedy Sentence `json:"remedy"` // commands in it are enclosed in backticks
}

// AuthorityGaps is one authority's part of a GapReport.
type AuthorityGaps struct {
	Authority  string         `json:"authority"`
	Name       string         `json:"name"`
	InForce    int            `json:"inForce"`
	TurnedAway int            `json:"turnedAway"`
	Causes     map[string]int `json:"causes"` // the counts by cause
	// the licences whose type is not granted, by type code
	Types  map[string]int `json:"types,omitempty"`
	Oldest trust.Time     `json:"oldest"` // when the authority's oldest summary was received
}
