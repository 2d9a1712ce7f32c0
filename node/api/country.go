package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Level says how soon somebody must act.
type Level string

// The levels.
const (
	LevelOK      Level = "ok"      // nothing is due
	LevelNotice  Level = "notice"  // due within a month, or worth knowing
	LevelWarning Level = "warning" // due today
	LevelUrgent  Level = "urgent"  // due now
	LevelUnknown Level = "unknown" // the node's own data is unreliable, so it cannot tell
)

// A Country is the state of all members as one node knows it. It is the response of GET
// /v1/country, which needs no token.
type Country struct {
	Now      trust.Time     `json:"now"`
	Node     string         `json:"node"`
	Province trust.Province `json:"province"` // of the node
	Level    Level          `json:"level"`    // LevelUnknown, or else the highest level in Due
	Headline Sentence       `json:"headline"`
	Summary  Sentence       `json:"summary"`               // the line below the headline
	National *CountryList   `json:"nationalList,omitzero"` // absent until the node has accepted one
	Due      []Due          `json:"due"`                   // most urgent first
	Members  []Member       `json:"members"`               // in ascending order of their codes
}

// A CountryList describes the national list in force at the node.
type CountryList struct {
	Sequence      uint64       `json:"sequence"`
	Digest        trust.Digest `json:"digest"`
	Issued        trust.Time   `json:"issued"`
	NextUpdate    trust.Time   `json:"nextUpdate"`
	FormatVersion int          `json:"formatVersion"`  // in force
	Contested     bool         `json:"contested"`      // the keys that signed a fork can still sign national lists
	Forks         []uint64     `json:"forks,omitzero"` // the numbers at which it is proven to have forked
	Roots         []RootEnd    `json:"roots"`          // earliest expiry first
}

// A RootEnd is the expiry of a national root.
type RootEnd struct {
	Name  string     `json:"name"`
	Until trust.Time `json:"until"`
}

// A Due is one thing that somebody must do.
type Due struct {
	Kind    string           `json:"kind"` // for programs; docs/coordinate/routine.md lists the kinds
	Level   Level            `json:"level"`
	Members []trust.Province `json:"members,omitzero"` // those concerned
	Title   Sentence         `json:"title"`
	Text    Sentence         `json:"text"`             // the consequence and the remedy
	Who     Sentence         `json:"who"`              // who must act
	Command string           `json:"command,omitzero"` // words in capitals are placeholders
	Since   trust.Time       `json:"since,omitzero"`
	Until   trust.Time       `json:"until,omitzero"` // the deadline, which may have passed
}

// A Member is the state of one member of the national list.
type Member struct {
	Province trust.Province    `json:"province"`
	Name     Sentence          `json:"name"`
	Local    bool              `json:"local,omitzero"` // it is the node's own province
	Standing registry.Standing `json:"standing"`
	// the highest of what is due for it; LevelUnknown if the node cannot judge it
	Level Level `json:"level"`
	// a word or two, such as "compromised"
	State Sentence `json:"state"`

	// NationalList is the number of the list that its newest head names; 0 without a head.
	NationalList uint64 `json:"nationalList"`
	// Holds compares that list with the node's: same, older, newer, rival (same number, other
	// content) or unknown.
	Holds      registry.ListComparison `json:"holds"`
	Issued     trust.Time              `json:"issued,omitzero"` // of its newest head; absent without one
	AgeSeconds int64                   `json:"ageSeconds"`      // of that head
	// FormatVersion is the newest version that all its nodes and mirrors that were heard from can
	// read; 0 if unknown.
	FormatVersion uint64 `json:"formatVersion"`

	// number; 0 if the node has none, and the counts below are then unknown
	TrustList      uint64           `json:"trustList"`
	TrustListUntil trust.Time       `json:"trustListUntil,omitzero"`
	Anchors        int              `json:"anchors"` // that count
	Authorities    AuthorityCounts  `json:"authorities"`
	Evidence       []MemberEvidence `json:"evidence,omitzero"`
}

// AuthorityCounts counts the authorities of a member that may issue. Log and None add up to Total.
type AuthorityCounts struct {
	Total int `json:"total"`
	// their revocations reach the status log
	Log int `json:"log"`
	// verdicts miss their revocations
	None int `json:"none"`
	// their heartbeat is overdue
	Overdue int `json:"overdue"`
	// their last certificate, or a CA above it, expires within 30 days or has just expired
	Ending   int        `json:"ending"`
	FirstEnd trust.Time `json:"firstEnd,omitzero"`
}

// MemberEvidence is one fact against a member.
type MemberEvidence struct {
	// Kind is compromised, suspended, withdrawn, equivocation, rival-list, diverged, shrunk or
	// refused-anchors.
	Kind  string     `json:"kind"`
	Text  Sentence   `json:"text"`
	Since trust.Time `json:"since,omitzero"`
}

// MaxAuthorities bounds the authorities and the refused anchors in one MemberDetail.
const MaxAuthorities = 200

// A MemberDetail is the response of GET /v1/country/members/{province}?from=N, which needs no token.
type MemberDetail struct {
	Now    trust.Time `json:"now"`
	Member Member     `json:"member"`
	Due    []Due      `json:"due"` // what concerns this member, or the node itself
	// Authorities starts at position from, counted from 0. Those with an overdue heartbeat are
	// first, then those that end, then those without coverage.
	Authorities []MemberAuthority `json:"authorities"`
	Next        int               `json:"next,omitzero"` // from of the next page; absent on the last
	Refused     []RefusedAnchor   `json:"refusedAnchors"`
}

// A MemberAuthority is one authority in a member's trust list.
type MemberAuthority struct {
	Authority string     `json:"authority"`
	Name      string     `json:"name"`     // of its anchor that lasts longest
	Anchors   int        `json:"anchors"`  // with which it may issue
	Coverage  string     `json:"coverage"` // log or none: the worst among those anchors
	Until     trust.Time `json:"until"`    // when the last of them expires
	Ending    bool       `json:"ending,omitzero"`
	Interval  uint32     `json:"interval,omitzero"` // its heartbeat interval, in seconds
	Overdue   bool       `json:"overdue,omitzero"`
	AsOf      trust.Time `json:"asOf,omitzero"` // time of its latest heartbeat
}
