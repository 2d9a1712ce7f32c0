package members

import (
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// MaxTokenLifetime bounds the validity of a join token.
const MaxTokenLifetime = 24 * time.Hour

// A NewMember is a node that wants to join.
type NewMember struct {
	ID       string
	Address  string // host:port of its Raft port
	ReadOnly bool   // autopilot does not promote it
}

// The requests that a Manager executes. The methods of consensus.Cluster describe their effects.

// Join asks to add a non-voter.
type Join struct {
	_      struct{}     `cbor:",toarray"`
	Token  trust.Digest // of a join token
	Member NewMember
}

// Promote asks to make a node a voter.
type Promote struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// Demote asks to make a node a non-voter.
type Demote struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// Remove asks to remove a node.
type Remove struct {
	_     struct{} `cbor:",toarray"`
	ID    string
	Force bool
}

// Transfer asks to make a node the leader.
type Transfer struct {
	_  struct{} `cbor:",toarray"`
	ID string   // empty: the most up-to-date voter
}

// AddToken asks to accept a join token.
type AddToken struct {
	_       struct{} `cbor:",toarray"`
	Token   trust.Digest
	Expires trust.Time
}

// Move asks to change a node's address.
type Move struct {
	_       struct{} `cbor:",toarray"`
	ID      string
	Address string
}

// Finalize asks to raise the cluster version.
type Finalize struct {
	_ struct{} `cbor:",toarray"`
}

// GiveUp asks to recover without the answer of a province.
type GiveUp struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
}

// Register asks to record the data directory with which a node wants to participate.
type Register struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation state.Incarnation
}
