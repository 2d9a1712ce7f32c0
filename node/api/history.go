package api

import "github.com/hutong-project/hutong/trust"

// CountryChanges is the response of GET /v1/country/changes: what the members have changed, and
// what looks wrong. It needs no token. The parameter province=CODE selects one member.
type CountryChanges struct {
	Summary Sentence `json:"summary"`
	// Warnings are those of the last seven days, the worst kind first. With a province, they are
	// all that the node keeps of it.
	Warnings []ChangeWarning `json:"warnings"`
	// History is newest first. Without a province, it has the last few entries of each member, and
	// the first few rows of each.
	History []HistoryEntry `json:"history"`
	// Dropped is the number of older entries that the node no longer keeps. It is absent without a
	// province.
	Dropped uint64 `json:"dropped,omitzero"`
	// Behind names the members whose newest lists or leaves the node has not examined yet. Their
	// warnings may be incomplete.
	Behind []trust.Province `json:"behind,omitzero"`
}

// A WarningKind says what looks wrong. docs/coordinate/routine.md explains the kinds.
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

// A ChangeWarning is one thing that looks wrong. It changes no verdict.
type ChangeWarning struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // of the member
	Kind     WarningKind    `json:"kind"`
	// when this node noticed it
	Time trust.Time `json:"time"`
	// version of the trust list that brought it; absent for revocations
	List uint64 `json:"list,omitzero"`
	// without the member's name
	Text Sentence `json:"text"`
	// further warnings of this kind that are only counted
	More int `json:"more,omitzero"`
	// it is less than seven days old
	Recent bool `json:"recent,omitzero"`
	// absent for revocations, and for the first list of an epoch
	Before *RollbackPoint `json:"before,omitzero"`
}

// A HistoryEntry is one trust list of a member, compared with the one that this cluster had before.
type HistoryEntry struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // of the member
	Epoch    uint64         `json:"epoch"`
	List     uint64         `json:"list"` // its version
	Digest   trust.Digest   `json:"digest"`
	// of the first head with it that this cluster had
	Time trust.Time `json:"time"`
	// without the member's name; also says whether versions were skipped
	Title Sentence `json:"title"`
	// versions before it that this cluster never had; their changes are in this entry
	Skipped uint64 `json:"skipped,omitzero"`
	// how many it caused
	Warnings int `json:"warnings,omitzero"`
	// the changes by authority, those with dangerous ones first; empty if only the dates change
	Rows []ChangeRow `json:"rows"`
	// absent if the rows have every change
	Omitted OmittedChanges `json:"omitted,omitzero"`
	// as in ChangeWarning
	Before *RollbackPoint `json:"before,omitzero"`
}

// A ChangeRow is what a trust list changes for one authority, or for the whole province.
type ChangeRow struct {
	// its code; absent for the whole province
	Authority string `json:"authority,omitzero"`
	// as the member lists it
	Name string `json:"name,omitzero"`
	// names of the credential types of its anchors; a code if the national catalogue had no name
	Types []Sentence `json:"types,omitzero"`
	// further types that are only counted
	MoreTypes int `json:"moreTypes,omitzero"`
	// the dangerous ones first
	Changes []ListChange `json:"changes,omitzero"`
	// digests, keys, addresses and the terms of new anchors; none is dangerous
	Details []ListChange `json:"details,omitzero"`
}

// A ListChange is one difference between two trust lists.
type ListChange struct {
	// its id; absent for the whole province
	Anchor string   `json:"anchor,omitzero"`
	Text   Sentence `json:"text"`
	// why it is dangerous; absent if it is not
	Danger *Sentence `json:"danger,omitzero"`
}

// OmittedChanges counts the changes of a trust list for which a response has no room.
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
