package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// FollowUpHeader marks a verification that is not a check of its own. The server judges and records
// the request as usual, but does not count it.
const FollowUpHeader = "Hutong-Follow-Up"

// The values of FollowUpHeader.
const (
	// FollowUpAlways marks a request that follows a check or an authority's change, for example to
	// obtain a receipt or pages.
	FollowUpAlways = "true"
	// FollowUpIfNotRead marks the small copy of a photo. If the server cannot read it, the client sends
	// a large copy, and only that one is counted.
	FollowUpIfNotRead = "if-not-read"
)

// CheckStatistics counts the checks of the last 30 days, including today. It covers the nodes that
// responded, but neither mirrors nor nodes that have been removed from the cluster.
type CheckStatistics struct {
	Days []DailyChecks `json:"days"` // one element for each of the 30 days, oldest first
	// the checks that were not valid, by their decisive reason; the most frequent reason comes first
	Reasons []ReasonChecks `json:"reasons"`
	// the checks by issuing province; the most frequent province comes first
	Provinces []ProvinceChecks `json:"provinces"`
}

// DailyChecks counts the checks of one day.
type DailyChecks struct {
	Date   string       `json:"date"` // in Beijing time, as YYYY-MM-DD
	Counts ResultCounts `json:"counts"`
}

// ReasonChecks counts the checks that one reason decided.
type ReasonChecks struct {
	Code    verdict.Code `json:"code"`
	Message Sentence     `json:"message"` // empty if the responding node does not know the code
	Counts  ResultCounts `json:"counts"`
}

// ProvinceChecks counts the checks of the credentials of one province.
type ProvinceChecks struct {
	Province trust.Province `json:"province,omitzero"` // absent for checks that did not identify the issuer
	Counts   ResultCounts   `json:"counts"`
}

// ResultCounts holds the number of checks with each result.
type ResultCounts struct {
	Valid         uint64 `json:"valid"`
	Invalid       uint64 `json:"invalid"`
	Indeterminate uint64 `json:"indeterminate"`
	NotRead       uint64 `json:"notRead"`
}

// Plus returns the sum of c and other.
func (c ResultCounts) Plus(other ResultCounts) ResultCounts {
	return ResultCounts{
		Valid:         c.Valid + other.Valid,
		Invalid:       c.Invalid + other.Invalid,
		Indeterminate: c.Indeterminate + other.Indeterminate,
		NotRead:       c.NotRead + other.NotRead,
	}
}

// Total returns the number of checks with any result.
func (c ResultCounts) Total() uint64 { return c.Valid + c.Invalid + c.Indeterminate + c.NotRead }
