package api

// Versions describes the progress of an upgrade.
type Versions struct {
	InForce uint64        `json:"inForce"` // the cluster version that the responding node has applied
	Nodes   []NodeVersion `json:"nodes"`
	// Unconverted is the number of provinces whose trust lists the responding node still has in the
	// form of an earlier version than InForce.
	Unconverted int `json:"unconverted,omitzero"`
}

// A NodeVersion is the newest cluster version that a member's build supports.
type NodeVersion struct {
	ID     string `json:"id"`
	Newest uint64 `json:"newest"` // 0 if the member does not respond
}
