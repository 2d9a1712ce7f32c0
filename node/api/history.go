package api

import "github.com/hutong-project/hutong/trust"

// CountryChanges is the response of GET /v1/country/changes: what the members have changed, and
// what looks wrong. It needs no token. The parameter province=CODE selects one member.
type CountryChanges struct {
	Summary Sentence `json:"summary"`
	// Warnings lists the warnings of the last seven days, most serious kind first. If a province is
	// selected, it lists all the warnings that the node keeps for that province.
	Warnings []ChangeWarning `json:"warnings"`
	// History lists the entries, newest first. If no province is selected, it contains only the
	// last few entries of each member and the first few rows of each entry.
	History []HistoryEntry `json:"history"`
	// Dropped is the number of older entries that the node no longer keeps. It is absent if no
	// province is selected.
	Dropped uint64 `json:"dropped,omitzero"`
	// Behind names the members whose newest lists or leaves the node has not examined yet. Their
	// warnings may be incomplete.
	Behind []trust.Province `json:"behind,omitzero"`
}

// A WarningKind says what looks wrong. docs/reference/federation.md explains the kinds.
type WarningKind string

// The kinds of warning, the worst first.
const (
	// an anchor has the name or code of another province's authority, or of a ministry
	WarnForeignName WarningKind = "foreign-name"
	// a grant begins long before its publication
	WarnBackdated WarningKind = "backdated"
	// a key is closed for a time or for log positions that had already passed
	WarnClosedKey WarningKind = "closed-key"
	// many more revocations than in the past
	WarnRevocations WarningKind = "revocations"
	// a member publishes faster than the node examines it
	WarnUnexamined WarningKind = "unexamined"
)

// A ChangeWarning describes a change that looks wrong. It does not affect any verdict.
type ChangeWarning struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // the member's name
	Kind     WarningKind    `json:"kind"`
	// when this node noticed the change
	Time trust.Time `json:"time"`
	// the version of the trust list that introduced the change; absent for revocations
	List uint64 `json:"list,omitzero"`
	// the text of the warning, without the member's name
	Text Sentence `json:"text"`
	// the number of additional warnings of this kind that are not listed
	More int `json:"more,omitzero"`
	// whether the warning is less than seven days old
	Recent bool `json:"recent,omitzero"`
	// the last head before the change; absent for revocations and for the first trust list of an
	// epoch
	Before *RollbackPoint `json:"before,omitzero"`
}

// A HistoryEntry is one trust list of a member, compared with the one that this cluster had before.
type HistoryEntry struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // the member's name
	Epoch    uint64         `json:"epoch"`
	List     uint64         `json:"list"` // the version of the trust list
	Digest   trust.Digest   `json:"digest"`
	// the time of the first head with this trust list that this cluster received
	Time trust.Time `json:"time"`
	// a title without the member's name, which also says whether versions were skipped
	Title Sentence `json:"title"`
	// the number of preceding versions that this cluster never received; their changes are included
	// in this entry
	Skipped uint64 `json:"skipped,omitzero"`
	// the number of warnings that this trust list caused
	Warnings int `json:"warnings,omitzero"`
	// the changes grouped by authority, starting with the authorities that have dangerous changes;
	// empty if only the dates changed
	Rows []ChangeRow `json:"rows"`
	// counts of the changes left out of Rows; absent if none was left out
	Omitted OmittedChanges `json:"omitted,omitzero"`
	// see ChangeWarning.Before
	Before *RollbackPoint `json:"before,omitzero"`
}

// A ChangeRow is what a trust list changes for one authority, or for the whole province.
type ChangeRow struct {
	// the authority's code; absent if the row is about the whole province
	Authority string `json:"authority,omitzero"`
	// the authority's name, as the member lists it
	Name string `json:"name,omitzero"`
	// the names of the credential types of the authority's anchors; a type's code is used if the
	// national catalogue had no name for it
	Types []Sentence `json:"types,omitzero"`
	// the number of additional types that are not listed
	MoreTypes int `json:"moreTypes,omitzero"`
	// the changes, dangerous ones first
	Changes []ListChange `json:"changes,omitzero"`
	// digests, keys, addresses and the terms of new anchors; none is dangerous
	Details []ListChange `json:"details,omitzero"`
}

// A ListChange is one difference between two trust lists.
type ListChange struct {
	// the anchor's id; absent if the change concerns the whole province
	Anchor string   `json:"anchor,omitzero"`
	Text   Sentence `json:"text"`
	// why the change is dangerous; absent if it is not
	Danger *Sentence `json:"danger,omitzero"`
}

// OmittedChanges counts the changes of a trust list that do not fit in the response.
type OmittedChanges struct {
	Dangerous int `json:"dangerous"`
	Routine   int `json:"routine"`
	Details   int `json:"details"`
}

// A RollbackPoint is the last head before a change. `hutong national compromised --head DIGEST`
// drops everything after it.
type RollbackPoint struct {
	Digest   trust.Digest `json:"digest"`
	Epoch    uint64       `json:"epoch"`
	Sequence uint64       `json:"sequence"`
	Issued   trust.Time   `json:"issued"`
	Leaves   uint64       `json:"leaves"`
}
