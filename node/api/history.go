package api

import "github.com/hutong-project/hutong/trust"

// CountryChanges is the response of GET /v1/country/changes: what the members have changed, and what looks wrong. It needs no token.
// The parameter province=CODE selects one member.
type CountryChanges struct {
	Summary Sentence `json:"summary"`
	// Warnings are those of the last seven days, the worst kind first. With a province, they are all that the node keeps of it.
	Warnings []ChangeWarning `json:"warnings"`
	// History is newest first. Without a province, it has the last few entries of each member.
	History []HistoryEntry `json:"history"`
	// Dropped is the number of older entries that the node no longer keeps. It is absent without a province.
	Dropped uint64 `json:"dropped,omitzero"`
	// Behind names the members whose newest lists or leaves the node has not examined yet. Their warnings may be incomplete.
	Behind []trust.Province `json:"behind,omitzero"`
}

// A WarningKind says what looks wrong. docs/coordinate/routine.md explains the kinds.
type WarningKind string

// The kinds of warning, the worst first.
const (
	WarnForeignName WarningKind = "foreign-name" // an anchor has the name or code of another province's authority, or of a ministry
	WarnBackdated   WarningKind = "backdated"    // a grant begins long before its publication
	WarnClosedKey   WarningKind = "closed-key"   // a key is closed for a time or for log positions that had already passed
	WarnRevocations WarningKind = "revocations"  // many more revocations than in the past
	WarnUnexamined  WarningKind = "unexamined"   // a member publishes faster than the node examines it
)

// A ChangeWarning is one thing that looks wrong. It changes no verdict.
type ChangeWarning struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // of the member
	Kind     WarningKind    `json:"kind"`
	Time     trust.Time     `json:"time"`            // when this node noticed it
	List     uint64         `json:"list,omitzero"`   // version of the trust list that brought it; absent for revocations
	Text     Sentence       `json:"text"`            // without the member's name
	More     int            `json:"more,omitzero"`   // further warnings of this kind that are only counted
	Recent   bool           `json:"recent,omitzero"` // it is less than seven days old
	Before   *RollbackPoint `json:"before,omitzero"` // absent for revocations, and for the first list of an epoch
}

// A HistoryEntry is one trust list of a member, compared with the one that this cluster had before.
type HistoryEntry struct {
	Province trust.Province `json:"province"`
	Name     Sentence       `json:"name"` // of the member
	Epoch    uint64         `json:"epoch"`
	List     uint64         `json:"list"` // its version
	Digest   trust.Digest   `json:"digest"`
	Time     trust.Time     `json:"time"`              // of the first head with it that this cluster had
	Title    Sentence       `json:"title"`             // without the member's name; also says whether versions were skipped
	Skipped  uint64         `json:"skipped,omitzero"`  // versions before it that this cluster never had; their changes are in this entry
	Warnings int            `json:"warnings,omitzero"` // how many it caused
	Lines    []Sentence     `json:"lines"`             // the changes, the dangerous ones first; many similar ones are counted
	Before   *RollbackPoint `json:"before,omitzero"`   // as in ChangeWarning
}

// A RollbackPoint is the last head before a change. `hutong national compromised --head DIGEST` drops everything after it.
type RollbackPoint struct {
	Digest   trust.Digest `json:"digest"`
	Epoch    uint64       `json:"epoch"`
	Sequence uint64       `json:"sequence"`
	Issued   trust.Time   `json:"issued"`
	Leaves   uint64       `json:"leaves"`
}
