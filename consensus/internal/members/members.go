package members

import (
	"context"
	"time"

	"github.com/hutong-project/hutong/trust"
)

// MaxTokenLife bounds the validity of a join token.
const MaxTokenLife = 24 * time.Hour

// A NewMember is a node that wants to join.
type NewMember struct {
	ID       string
	Address  string // host:port of its Raft port
	ReadOnly bool   // autopilot does not promote it
}

// An Op is the kind of a Change.
type Op uint8

// Each Op belongs to one method of Cluster.
const (
	OpJoin     Op = 1
	OpPromote  Op = 2
	OpDemote   Op = 3
	OpRemove   Op = 4
	OpTransfer Op = 5
	OpToken    Op = 6
	OpMove     Op = 7
	OpFinalize Op = 8
	OpGiveUp   Op = 9
)

// A Change is a membership request as it is sent to the leader.
type Change struct {
	_        struct{} `cbor:",toarray"`
	Op       Op
	Member   NewMember    // OpJoin uses all fields, OpMove ID and Address, the others ID
	Token    trust.Digest // for OpJoin and OpToken
	Force    bool
	Until    trust.Time     // for OpToken
	Province trust.Province // for OpGiveUp
}

// A Cluster gives access to the membership from any node. It is safe for concurrent use.
type Cluster struct {
	*Monitor
	submit func(context.Context, Change) error
}

// NewCluster returns a Cluster that sends changes to the leader with submit.
func NewCluster(m *Monitor, submit func(context.Context, Change) error) *Cluster {
	return &Cluster{m, submit}
}

// AddJoinToken lets one node join with the token that has this digest, until the token expires.
func (c *Cluster) AddJoinToken(ctx context.Context, digest trust.Digest, expires trust.Time) error {
	return c.submit(ctx, Change{Op: OpToken, Token: digest, Until: expires})
}

// Join adds a non-voter. It may be repeated if the response was lost. It rejects an unknown, expired or used token, and an id or address
// that belongs or belonged to another node.
func (c *Cluster) Join(ctx context.Context, token trust.Digest, m NewMember) error {
	return c.submit(ctx, Change{Op: OpJoin, Token: token, Member: m})
}

// Promote makes a node a voter. Without force the node must be reachable and caught up.
func (c *Cluster) Promote(ctx context.Context, id string, force bool) error {
	return c.submit(ctx, Change{Op: OpPromote, Member: NewMember{ID: id}, Force: force})
}

// Demote makes a node a non-voter. Without force a majority of the remaining voters must be reachable.
func (c *Cluster) Demote(ctx context.Context, id string, force bool) error {
	return c.submit(ctx, Change{Op: OpDemote, Member: NewMember{ID: id}, Force: force})
}

// Remove removes a node and retires its id. A leader transfers leadership first. Without force a majority of the remaining voters must
// be reachable. The last voter cannot be removed.
func (c *Cluster) Remove(ctx context.Context, id string, force bool) error {
	return c.submit(ctx, Change{Op: OpRemove, Member: NewMember{ID: id}, Force: force})
}

// Move changes a node's address. Call it before the node starts at the new address. For a cluster without a leader see package peers.
func (c *Cluster) Move(ctx context.Context, id, address string) error {
	return c.submit(ctx, Change{Op: OpMove, Member: NewMember{ID: id, Address: address}})
}

// TransferLeader makes the node id the leader. An empty id selects the most up-to-date voter.
func (c *Cluster) TransferLeader(ctx context.Context, id string) error {
	return c.submit(ctx, Change{Op: OpTransfer, Member: NewMember{ID: id}})
}

// GiveUp lets the current recovery finish without an answer of a province. Published changes that only this province has are then
// missing. Refusals: UnknownProvince, ForeignProvince (it is the own one), state.Conflict (the cluster is not recovering).
func (c *Cluster) GiveUp(ctx context.Context, code trust.Province) error {
	return c.submit(ctx, Change{Op: OpGiveUp, Province: code})
}
