package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A TaskList is what an operator or an officer has to do. If a node could not determine something,
// the list has a task of the kind "unknown", so an empty list means that there is nothing to do.
type TaskList struct {
	Now   trust.Time  `json:"now"`
	Tasks []DueAction `json:"tasks"` // the tasks, most urgent first
}

// An ExpiringCertificate is a granted anchor that has no successor, and that expires within 60 days
// or has expired within the last 30. A seal maker or CA is reported for as long as it is needed.
// So is a granted anchor that a revocation stops, whenever it expires.
type ExpiringCertificate struct {
	Anchor    string `json:"anchor"` // the anchor's ID
	Authority string `json:"authority"`
	Name      string `json:"name"`
	// the kind of the task that covers it: seals, seal-maker, or ca if a CA or root above the anchor
	// expires first; for the task revoked, it is ended after an orderly end, and otherwise revoked
	Kind  string     `json:"kind"`
	Until trust.Time `json:"until"`
}

// Refusals counts the checks, in any province, that were indeterminate for a cause other than the
// verifier or its data's age. A forgery can name any authority, so the counts prove nothing.
type Refusals struct {
	Counts []RefusalCount `json:"counts"` // the counts by authority and reason, unresolved and frequent ones first
	// the nodes whose counts are missing, because they did not respond or cannot store usage records
	Missing []string `json:"missing,omitzero"`
	// the latest time at which one of the responding nodes began to count
	Since trust.Time `json:"since,omitzero"`
	// whether the province keeps no usage records, and therefore counts nothing
	Off bool `json:"off,omitzero"`
}

// A RefusalCount counts the checks of one authority's licences that ended with one reason.
type RefusalCount struct {
	Authority  string       `json:"authority"`
	Name       string       `json:"name"` // the authority's name in the trust list
	Reason     verdict.Code `json:"reason"`
	Message    Sentence     `json:"message,omitzero"` // what the reason means
	Last7Days  uint64       `json:"last7Days"`        // the count for today and the 6 days before, in Beijing time
	Last30Days uint64       `json:"last30Days"`       // the count for today and the 29 days before
	Latest     trust.Time   `json:"latest"`           // the time of the latest check
	// whether the reason calls for a new anchor or grant, and none has been published
	// since the latest check
	Unresolved bool `json:"unresolved,omitzero"`
}

// An AuthorityDetail is what a province's operator needs to know about one of its authorities.
type AuthorityDetail struct {
	Authority    string                 `json:"authority"`
	Name         string                 `json:"name"`
	Tasks        []DueAction            `json:"tasks"`        // the tasks that concern the authority, most urgent first
	Certificates []AuthorityCertificate `json:"certificates"` // the authority's anchors, in list order
	// the CRLs that are fetched for those anchors; each names only the authority's own anchors
	CRLs []CRLPartition `json:"crls"`
	// the anchors whose certificate names a CRL that is neither fetched nor imported
	UncheckedAnchors []string               `json:"uncheckedAnchors,omitzero"`
	Interval         uint32                 `json:"interval,omitzero"` // the heartbeat interval, in seconds
	Sources          []registry.SourceState `json:"sources,omitzero"`
	// from this time on, a licence that the authority has not listed is indeterminate
	PositiveSince trust.Time `json:"positiveSince,omitzero"`
	// the authority's tokens and sign-in certificates; accounts at an identity provider are unknown
	Accounts []AuthorityAccount `json:"accounts"`
	Refusals Refusals           `json:"refusals"`
	Gaps     GapReport          `json:"gaps,omitzero"`
}

// An AuthorityCertificate describes one anchor of an authority.
type AuthorityCertificate struct {
	Anchor  string      `json:"anchor"` // the anchor's ID
	Status  list.Status `json:"status"`
	Roles   []list.Role `json:"roles"`
	Types   []string    `json:"types,omitzero"`
	Formats []string    `json:"formats,omitzero"`
	// when the certificate, or a CA above it, expires; absent if nodes reject the anchor
	Until trust.Time `json:"until,omitzero"`
}

// An AuthorityAccount is an access entry of an authority.
type AuthorityAccount struct {
	Name    string     `json:"name"`
	Machine bool       `json:"machine,omitzero"` // whether it belongs to a program
	Until   trust.Time `json:"until,omitzero"`   // when its certificate expires; absent for a token
}
