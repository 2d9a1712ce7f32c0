package consensus

import (
	"context"

	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// A Cluster lists and changes the members, from any node. It is safe for concurrent use.
type Cluster struct {
	*members.Monitor // provides HasMember, Members, UnhealthyMembers, OtherMembers, Versions and FormatVersions

	registry *Registry
}

// AddJoinToken lets one node join with the token that has this digest, until the token expires.
func (c *Cluster) AddJoinToken(ctx context.Context, digest trust.Digest, expiresAt trust.Time) error {
	return c.registry.write(ctx, members.AddJoinTokenRequest{Token: digest, ExpiresAt: expiresAt})
}

// Join adds a non-voter. It is safe to retry if the response was lost. It rejects an unknown,
// expired or used token, and an id or address that belongs or belonged to another node.
func (c *Cluster) Join(ctx context.Context, token trust.Digest, member JoiningMember) error {
	return c.registry.write(ctx, members.JoinRequest{Token: token, Member: member})
}

// Promote makes a node a voter. Without force the node must be reachable and caught up.
func (c *Cluster) Promote(ctx context.Context, id string, force bool) error {
	return c.registry.write(ctx, members.PromoteRequest{ID: id, Force: force})
}

// Demote makes a node a non-voter. Without force a majority of the remaining voters must be reachable.
func (c *Cluster) Demote(ctx context.Context, id string, force bool) error {
	return c.registry.write(ctx, members.DemoteRequest{ID: id, Force: force})
}

// Remove removes a node and retires its id. A leader transfers leadership first. Without force a
// majority of the remaining voters must be reachable. The last voter cannot be removed.
func (c *Cluster) Remove(ctx context.Context, id string, force bool) error {
	return c.registry.write(ctx, members.RemoveRequest{ID: id, Force: force})
}

// Move changes a node's address. Call it before the node starts at the new address. For a cluster
// without a leader see docs/reference/nodes.md.
func (c *Cluster) Move(ctx context.Context, id, address string) error {
	return c.registry.write(ctx, members.MoveRequest{ID: id, Address: address})
}

// TransferLeader makes the node id the leader. An empty id selects the most up-to-date voter.
func (c *Cluster) TransferLeader(ctx context.Context, id string) error {
	return c.registry.write(ctx, members.TransferLeadershipRequest{ID: id})
}

// GiveUpOnProvince lets the current recovery finish without a response from the given province.
// Published changes that only that province has are then lost. Refusals: UnknownProvince,
// ForeignProvince (if it is the local province), state.Conflict (if the cluster is not recovering).
func (c *Cluster) GiveUpOnProvince(ctx context.Context, province trust.Province) error {
	return c.registry.write(ctx, members.GiveUpRequest{Province: province})
}

// AcknowledgeLoss records that operator has read the report of the recovery that ended at
// finishedAt. It is safe to retry. Refusals: state.Conflict (if there is no such report, or there
// is a later one), NotReady.
func (c *Cluster) AcknowledgeLoss(ctx context.Context, finishedAt trust.Time, operator string) error {
	return c.registry.write(ctx, state.AcknowledgeLoss{FinishedAt: finishedAt, AcknowledgedBy: operator})
}

// FinalizeUpgrade raises the cluster version to ClusterVersions.Target. Builds that do not support
// that version cannot run in the cluster afterwards. It is safe to retry. Refusals: Behind (a member is
// down, outdated or short of disk space).
func (c *Cluster) FinalizeUpgrade(ctx context.Context) error {
	return c.registry.write(ctx, members.FinalizeUpgradeRequest{})
}
