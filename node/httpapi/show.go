package httpapi

import (
	"encoding/json"

	"github.com/hutong-project/hutong/trust"
)

// A NodeState is what one node believes and how current that is: the answer of GET /v1/node.
type NodeState struct {
	Node       string         `json:"node"`
	Province   trust.Province `json:"province"`
	Leader     string         `json:"leader,omitzero"`     // node id; absent: none known
	Leading    bool           `json:"leading"`             // this node is it
	Applied    uint64         `json:"applied"`             // index of the last applied command
	Connected  int            `json:"connected"`           // peers that answer
	Recovering string         `json:"recovering,omitzero"` // why the cluster may lack what it published; it takes no events then
	Split      string         `json:"split,omitzero"`      // how its nodes disagree without a majority; it takes no writes and judges nothing then
	Excluded   string         `json:"excluded,omitzero"`   // which nodes of the cluster say that this one must not take part, and why
	// Missing are the other nodes of the cluster that are down or far behind.
	Missing []MissingNode `json:"missing,omitzero"`
	// Installing is the snapshot that is on its way into this node; absent: none.
	Installing *InstallingState `json:"installing,omitzero"`
	// CertificateExpires is when this node's certificate in the cluster ends; absent: it has none.
	CertificateExpires trust.Time      `json:"certificateExpires,omitzero"`
	National           *NationalState  `json:"nationalList,omitzero"`
	Provinces          []ProvinceState `json:"provinces"`
	// RunsOut is all that this node rests on and that ends by itself.
	Deadlines []DeadlineState `json:"deadlines,omitzero"`
}

// A DeadlineState tells until when something is good.
type DeadlineState struct {
	What     string         `json:"what"` // national-list, trust-list, head, anchor, cluster-certificate, cluster-ca or status-list
	Province trust.Province `json:"province,omitzero"`
	Until    trust.Time     `json:"until"`
	Due      bool           `json:"due"` // less than a third of its life is left, or none
	Detail   string         `json:"detail"`
}

// An InstallingState tells how far a snapshot has come that a node takes in which was too far behind for the Raft log.
type InstallingState struct {
	Phase    string     `json:"phase"` // receiving, verifying or installing
	Received uint64     `json:"receivedBytes"`
	Expected uint64     `json:"expectedBytes"` // 0: not known yet
	Entry    uint64     `json:"entry"`         // that the node stands at afterwards
	Since    trust.Time `json:"since"`
}

// A NationalState tells which national list is in force.
type NationalState struct {
	Sequence uint64 `json:"sequence"`
	// FormatVersion is that whose rules the list puts in force.
	FormatVersion int          `json:"formatVersion"`
	Digest        trust.Digest `json:"digest"`
	NextUpdate    trust.Time   `json:"nextUpdate"`
	Freshness     string       `json:"freshness"`
}

// A ProvinceState is what is held of one province.
type ProvinceState struct {
	Province   trust.Province  `json:"province"`
	NameZH     string          `json:"nameZh"`
	NameEN     string          `json:"nameEn"`
	Status     string          `json:"status"` // in the national list
	Local      bool            `json:"local"`  // this cluster signs its heads
	Freshness  string          `json:"freshness"`
	Oldest     string          `json:"oldest,omitzero"` // what makes it no longer fresh
	Session    uint64          `json:"session"`
	Sequence   uint64          `json:"sequence"` // of the head; 0: none
	Issued     trust.Time      `json:"issued,omitzero"`
	AgeSeconds int64           `json:"ageSeconds"`
	List       uint64          `json:"trustList"` // its number; 0: none
	ListDigest trust.Digest    `json:"trustListDigest,omitzero"`
	Anchors    int             `json:"anchors"`
	Refused    []RefusedAnchor `json:"refusedAnchors"`
	Log        LogState        `json:"log"`
	Evidence   string          `json:"equivocation,omitzero"` // why the province is disputed
	Diverged   bool            `json:"diverged,omitzero"`     // the own log is not the one that the national list names
	Shrunk     string          `json:"shrunk,omitzero"`       // what the trust list forgot of an earlier one
	LogShrunk  string          `json:"logShrunk,omitzero"`    // that a compaction dropped much of the log
	Source     string          `json:"source,omitzero"`
	LastError  string          `json:"lastError,omitzero"`
	CatchUp    *CatchUp        `json:"catchUp,omitzero"` // while this node fetches the log
}

// A LogState tells how far a status log reaches.
type LogState struct {
	Generation  uint64       `json:"generation"`
	Size        uint64       `json:"size"`
	Root        trust.Digest `json:"root"`
	Next        uint64       `json:"nextPosition"`         // the lowest that the next leaf may have
	NotCounting int          `json:"notCounting"`          // leaves that stand in the log and do not count
	HistoryFrom trust.Time   `json:"historyFrom,omitzero"` // what was dropped in a compaction lies before it; none: all of the past is held
}

// A MissingNode is a node of the own cluster that does not do its part.
type MissingNode struct {
	ID    string     `json:"id"`
	Since trust.Time `json:"since,omitzero"` // absent: not known, as the cluster has no leader
}

// String says it for people.
func (m MissingNode) String() string {
	text := "node " + m.ID + " of this cluster is down or far behind"
	if !m.Since.IsZero() {
		text += " since " + m.Since.String()
	}
	return text
}

// A RefusedAnchor does not count, and this is why.
type RefusedAnchor struct {
	ID     string `json:"id"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

// A HeadState is one province's head, as carried, with its age here.
type HeadState struct {
	Province   trust.Province  `json:"province"`
	AgeSeconds int64           `json:"ageSeconds"`
	Freshness  string          `json:"freshness"`
	Envelope   json.RawMessage `json:"envelope"`
}
