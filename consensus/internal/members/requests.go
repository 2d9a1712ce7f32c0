package members

import (
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// MaxJoinTokenLifetime bounds the validity of a join token.
const MaxJoinTokenLifetime = 24 * time.Hour

// A JoiningMember is a node that wants to join.
type JoiningMember struct {
	ID       string
	Address  string // host:port of its Raft port
	ReadOnly bool   // autopilot does not promote it
}

// The requests that a Manager executes. The methods of consensus.Cluster describe their effects.

// JoinRequest asks to add a non-voter.
type JoinRequest struct {
	_      struct{}     `cbor:",toarray"`
	Token  trust.Digest // digest of a join token
	Member JoiningMember
}

// PromoteRequest asks to make a node a voter.
type PromoteRequest struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// DemoteRequest asks to make a node a non-voter.
type DemoteRequest struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// RemoveRequest asks to remove a node.
type RemoveRequest struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// TransferLeadershipRequest asks to make a node the leader.
type TransferLeadershipRequest struct {
	_  struct{} `cbor:",toarray"`
	ID string   // if empty, the most up-to-date voter is chosen
}

// AddJoinTokenRequest asks to accept a join token.
type AddJoinTokenRequest struct {
	_         struct{} `cbor:",toarray"`
	Token     trust.Digest
	ExpiresAt trust.Time
}

// MoveRequest asks to change a node's address.
type MoveRequest struct {
	_       struct{} `cbor:",toarray"`
	ID      string
	Address string
}

// FinalizeUpgradeRequest asks to raise the cluster version.
type FinalizeUpgradeRequest struct {
	_ struct{} `cbor:",toarray"`
}

// GiveUpRequest asks to recover without a response from a province.
type GiveUpRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
}

// RegisterDataDirRequest asks to record the data directory with which a node wants to participate.
type RegisterDataDirRequest struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation state.Incarnation
}
