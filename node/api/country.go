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
	LevelNotice  Level = "notice"  // routine work, or worth knowing
	LevelWarning Level = "warning" // due today
	LevelUrgent  Level = "urgent"  // due now
	LevelUnknown Level = "unknown" // the node's own data is unreliable, so it cannot tell
)

// A Country is the state of all members as one node knows it. It is the response of GET
// /v1/country, which needs no token.
type Country struct {
	Now      trust.Time `json:"now"`
	Node     string     `json:"node"`
	Province string     `json:"province"` // the code of the responding node's province; empty for a mirror
	Level    Level      `json:"level"`    // LevelUnknown, or else the highest level in Due
	Headline Sentence   `json:"headline"`
	Summary  Sentence   `json:"summary"` // the line below the headline
	// how old the members' reports of what they receive are; present if there are several members,
	// unless the node's own data is unreliable
	Scope Sentence `json:"scope,omitzero"`
	// the national list in force; absent until the node has accepted one
	National *CountryList `json:"nationalList,omitzero"`
	Due      []DueAction  `json:"due"`     // the actions that are due, most urgent first
	Members  []Member     `json:"members"` // all members, sorted by code
}

// A CountryList describes the national list in force at the node.
type CountryList struct {
	Sequence      uint64       `json:"sequence"`
	Digest        trust.Digest `json:"digest"`
	Issued        trust.Time   `json:"issued"`
	NextUpdate    trust.Time   `json:"nextUpdate"`
	FormatVersion int          `json:"formatVersion"` // the format version in force
	// whether the keys that signed a fork can still sign national lists
	Contested bool `json:"contested"`
	// the sequence numbers at which the national list is proven to have forked
	Forks []uint64     `json:"forks,omitzero"`
	Roots []RootExpiry `json:"roots"` // the national roots, earliest expiry first
}

// A RootExpiry is the expiry of a national root.
type RootExpiry struct {
	Name  string     `json:"name"`
	Until trust.Time `json:"until"`
}

// A DueAction is an action that somebody must take.
type DueAction struct {
	Kind    string           `json:"kind"` // a machine-readable code; docs/reference/federation.md lists the kinds
	Level   Level            `json:"level"`
	Members []trust.Province `json:"members,omitzero"` // the members concerned
	Title   Sentence         `json:"title"`
	Text    Sentence         `json:"text"`             // the consequence and the remedy
	Who     Sentence         `json:"who"`              // who must act
	Command string           `json:"command,omitzero"` // the commands to run, one per line; capitals are placeholders
	Since   trust.Time       `json:"since,omitzero"`
	Until   trust.Time       `json:"until,omitzero"` // the deadline, which may have passed
	// what happens if nobody acts, unless Text says so
	Consequence Sentence `json:"consequence,omitzero"`
	// the nodes of the cluster that report the action, unless all of them do
	Nodes []string `json:"nodes,omitzero"`
}

// A Member is the state of one member of the national list.
type Member struct {
	Province trust.Province    `json:"province"`
	Name     Sentence          `json:"name"`
	Local    bool              `json:"local,omitzero"` // whether this is the node's own province
	Standing registry.Standing `json:"standing"`
	// the highest level of the actions that are due for the member; LevelUnknown if the node cannot
	// judge the member
	Level Level `json:"level"`
	// the member's state in a word or two, such as "compromised"
	State Sentence `json:"state"`

	// NationalList is the number of the national list that the member's newest head names, or 0 if
	// there is no head.
	NationalList uint64 `json:"nationalList"`
	// Holds compares the member's national list with the node's: same, older, newer, rival (same
	// number, different content) or unknown.
	Holds registry.ListComparison `json:"holds"`
	// when the member's newest head was issued; absent if there is no head
	Issued     trust.Time `json:"issued,omitzero"`
	AgeSeconds int64      `json:"ageSeconds"` // the age of the member's newest head
	// FormatVersion is the newest format version that all of the member's nodes and mirrors are known
	// to read, or 0 if the member has not reported one.
	FormatVersion uint64 `json:"formatVersion"`

	// Receives says whether the member receives the data of the other admitted members: all,
	// incomplete or unknown. It is the member's own unsigned claim.
	Receives Reception `json:"receives,omitzero"`
	// the members whose data this member does not receive, sorted by code; present if Receives is
	// incomplete
	Missing []trust.Province `json:"missing,omitzero"`
	// when the oldest of the reports from the member's nodes arrived; absent if there is none from
	// the last 30 minutes, and for the node's own province
	ReportedAt trust.Time `json:"reportedAt,omitzero"`

	// the number of the member's trust list; 0 if the node has none, in which case Anchors and
	// Authorities are unknown
	TrustList      uint64           `json:"trustList"`
	TrustListUntil trust.Time       `json:"trustListUntil,omitzero"`
	Anchors        int              `json:"anchors"` // the number of anchors that count
	Authorities    AuthorityCounts  `json:"authorities"`
	Evidence       []MemberEvidence `json:"evidence,omitzero"`

	// the number of anchors that count although no CA vouches for them
	SingleSigners int `json:"singleSigners,omitzero"`
}

// A Reception says whether a member receives the data of the other members.
type Reception string

// The values of Member.Receives. Treat any other value as ReceivesUnknown.
const (
	ReceivesAll        Reception = "all"        // the member keeps up with the responding node
	ReceivesIncomplete Reception = "incomplete" // see Member.Missing
	ReceivesUnknown    Reception = "unknown"
)

// AuthorityCounts counts the authorities of a member that may issue. Log and None add up to Total.
type AuthorityCounts struct {
	Total int `json:"total"`
	// the number of authorities whose revocations reach the status log
	Log int `json:"log"`
	// the number of authorities whose revocations are not reflected in verdicts
	None int `json:"none"`
	// the number of authorities whose heartbeat is overdue
	Overdue int `json:"overdue"`
	// the number of authorities whose last certificate, or a CA above it, expires within 60 days or
	// has just expired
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

// MaxAuthoritiesPerPage bounds the authorities and the refused anchors in one MemberDetail.
const MaxAuthoritiesPerPage = 200

// A MemberDetail is the response of GET /v1/country/members/{province}?from=N, which needs no token.
type MemberDetail struct {
	Now    trust.Time  `json:"now"`
	Member Member      `json:"member"`
	Due    []DueAction `json:"due"` // the due actions that concern this member or the node itself
	// Authorities is a page of the member's authorities, starting at the zero-based offset `from`.
	// Those with an overdue heartbeat come first, then those that are expiring, then those without
	// coverage.
	Authorities []MemberAuthority `json:"authorities"`
	// the number of authorities that match `search`, on all pages together
	Matches int `json:"matches"`
	// the value of `from` for the next page; absent on the last page
	Next           int             `json:"next,omitzero"`
	RefusedAnchors []RefusedAnchor `json:"refusedAnchors"`
}

// A MemberAuthority is one authority in a member's trust list.
type MemberAuthority struct {
	Authority string     `json:"authority"`
	Name      string     `json:"name"`     // the name in the authority's anchor that expires last
	Anchors   int        `json:"anchors"`  // the number of anchors under which the authority may issue
	Coverage  string     `json:"coverage"` // the worst coverage among the authority's issuing anchors: log or none
	Until     trust.Time `json:"until"`    // when the last of the authority's issuing anchors expires
	Ending    bool       `json:"ending,omitzero"`
	Interval  uint32     `json:"interval,omitzero"` // the authority's heartbeat interval, in seconds
	Overdue   bool       `json:"overdue,omitzero"`
	// the authority's latest heartbeat is not older than this; exact only in the node's own province
	AsOf trust.Time `json:"asOf,omitzero"`
}
