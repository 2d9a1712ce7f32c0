package api

import "github.com/hutong-project/hutong/trust"

// A ClusterNode is one member of the cluster, as the responding node sees it.
type ClusterNode struct {
	ID        string `json:"id"`
	Address   string `json:"address"` // the host:port for the member's Raft traffic
	Voter     bool   `json:"voter"`
	Leader    bool   `json:"leader"`
	Reachable bool   `json:"reachable"` // whether the member reported its applied index
	Applied   uint64 `json:"applied"`
	// ReadOnly marks a permanent non-voter.
	ReadOnly bool `json:"readOnly"`
	// Health is the leader's assessment: healthy, unhealthy, or unknown if no leader reports one.
	Health      string     `json:"health"`
	HealthSince trust.Time `json:"healthSince,omitzero"`
}

// The values of ClusterNode.Health.
const (
	NodeHealthy       = "healthy"
	NodeUnhealthy     = "unhealthy"
	NodeHealthUnknown = "unknown"
)

// A Cluster lists the members of a cluster.
type Cluster struct {
	Nodes []ClusterNode `json:"nodes"`
}

// A TokenRequest requests a join token.
type TokenRequest struct {
	Seconds int64 `json:"seconds"` // the token's lifetime in seconds, from 1 to 86,400
}

// A JoinToken lets one node join. The cluster keeps only its digest.
type JoinToken struct {
	Token   string     `json:"token"`
	Expires trust.Time `json:"expires"`
}

// Join is a node's request to join. The bearer token must be a join token.
type Join struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	// ReadOnly marks a permanent non-voter.
	ReadOnly bool `json:"readOnly,omitzero"`
}

// A MemberChange is a request to change one member.
type MemberChange struct {
	// the member's id; for transfer-leader, an empty id selects the most up-to-date node
	ID    string `json:"id"`
	Force bool   `json:"force,omitzero"` // proceed even if the node is behind or no majority would remain reachable

	// for remove: proceed even if the node has the only copy of some usage records
	LoseRecords bool `json:"loseRecords,omitzero"`
	// for move: the new host:port for the member's Raft traffic
	Address string `json:"address,omitzero"`
}

// A LossAcknowledgement acknowledges the report of the recovery that ended at Finished.
type LossAcknowledgement struct {
	Finished trust.Time `json:"finished"`
}

// A GiveUpRequest is a request to finish the current recovery without a response from a province.
type GiveUpRequest struct {
	Province trust.Province `json:"province"`
}

// MemberChangeResponse is the response to a membership change.
type MemberChangeResponse struct {
	Done bool `json:"done"`
}
