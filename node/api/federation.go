package api

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// A FederationState reports the exchange with every province of the national list. Only operators
// see the fields about peers.
type FederationState struct {
	Province      trust.Province `json:"province"`
	FormatVersion int            `json:"formatVersion"` // newest format version that this node supports
	National      *NationalState `json:"nationalList,omitzero"`
	// whether the keys that signed a fork can still sign national lists
	Contested bool `json:"contested"`
	// the numbers at which the national list is proven to have forked
	Forks     []uint64             `json:"forks,omitzero"`
	Provinces []FederationProvince `json:"provinces"`
}

// A FederationProvince reports the exchange with one province.
type FederationProvince struct {
	Province   trust.Province    `json:"province"`
	NameZH     string            `json:"nameZh"`
	Local      bool              `json:"local"`  // whether this cluster signs the province's heads
	Status     string            `json:"status"` // the province's status in the national list
	Standing   registry.Standing `json:"standing"`
	Oldest     string            `json:"oldest,omitzero"` // the part of the province's data that is no longer fresh
	Epoch      uint64            `json:"epoch"`
	Sequence   uint64            `json:"sequence"` // sequence of the accepted head; 0 if none
	AgeSeconds int64             `json:"ageSeconds"`
	// HeadLag and LogLag count the heads and leaves by which this node trails the highest validly
	// signed head it has seen.
	HeadLag      uint64   `json:"headLag"`
	LogLag       uint64   `json:"logLag"`
	Log          LogState `json:"log"`
	Equivocation string   `json:"equivocation,omitzero"`
	// whether this cluster's log differs from the one that the national list names
	Diverged bool `json:"diverged"`
	// entries of an earlier trust list that the current one omits
	Shrunk string `json:"shrunk,omitzero"`
	// the first 20 rejected anchors
	RefusedAnchors []RefusedAnchor `json:"refusedAnchors"`
	// the number of all rejected anchors
	RefusedCount int `json:"refusedCount,omitzero"`
	// the first 20 anchors whose certificates expire within 60 days or have expired
	EndingAnchors []ExpiringAnchor `json:"endingAnchors"`
	// the number of all such anchors
	EndingCount int `json:"endingCount,omitzero"`
	// number of anchors whose status changes no log records
	NotCovered int `json:"notCovered"`
	// how often the province's data has been rejected since this node started, by reason
	Refusals    map[string]uint64 `json:"refusals,omitzero"`
	LastError   string            `json:"lastError,omitzero"`
	LastErrorAt trust.Time        `json:"lastErrorAt,omitzero"`

	// NationalList is the number of the national list that the province's head names, or 0. Holds
	// compares that list with this node's.
	NationalList uint64                  `json:"nationalList"`
	Holds        registry.ListComparison `json:"holds"`

	// FormatVersion is the newest version that all nodes and mirrors of the province can read,
	// according to its latest report; 0 if there is none. A node or mirror that is down may lower it to
	// the version in force.
	FormatVersion uint64 `json:"formatVersion"`

	// For operators only.
	Source        string      `json:"source,omitzero"`   // peer that supplied the accepted head
	LastPush      string      `json:"lastPush,omitzero"` // response to the last head that this node pushed
	LastPushError string      `json:"lastPushError,omitzero"`
	Peers         []PeerState `json:"peers,omitzero"`
}

// A CatchUp is the progress of fetching the leaves that a province's head pins.
type CatchUp struct {
	Have            uint64   `json:"have"` // the number of leaves accepted or staged so far
	Of              uint64   `json:"of"`   // the number of leaves that the head pins
	LeavesPerSecond uint64   `json:"leavesPerSecond"`
	Sources         []string `json:"sources"` // ids of the peers that supplied leaves
}

// An ExpiringAnchor is a granted anchor with a certificate in its path that expires soon.
type ExpiringAnchor struct {
	ID       string     `json:"id"`
	NotAfter trust.Time `json:"notAfter"` // the earliest expiry in the anchor's certificate path
}

// A PeerState reports the connection to one peer.
type PeerState struct {
	ID        string     `json:"id"`
	Connected bool       `json:"connected"`
	LastOK    trust.Time `json:"lastOk,omitzero"`
	LastError string     `json:"lastError,omitzero"`
	// Undialable is true if the lists have no usable address for the peer.
	Undialable bool `json:"undialable,omitzero"`
	// FormatVersion is the newest version that the peer and the mirrors of its province support;
	// absent if it has not announced one.
	FormatVersion uint64 `json:"formatVersion,omitzero"`
}
