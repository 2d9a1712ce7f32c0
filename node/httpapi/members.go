package httpapi

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Members changes the membership of the cluster. A nil error means that the change is committed.
type Members interface {
	Nodes(ctx context.Context) ([]api.ClusterNode, error)
	AddJoinToken(ctx context.Context, digest trust.Digest, expires trust.Time) error
	Join(ctx context.Context, token trust.Digest, m consensus.NewMember) error
	Promote(ctx context.Context, id string, force bool) error
	Demote(ctx context.Context, id string, force bool) error
	Remove(ctx context.Context, id string, force bool) error
	TransferLeader(ctx context.Context, id string) error
	Move(ctx context.Context, id, address string) error
	Versions(ctx context.Context) (consensus.Versions, error)
	FinalizeUpgrade(ctx context.Context) error
	GiveUp(ctx context.Context, code trust.Province) error
}

const maxMemberBody = 4 << 10

// clusterHandler lists and changes the members of the cluster.
type clusterHandler struct {
	members    Members
	operations Operations
	now        func() trust.Time
}

func (h *clusterHandler) list(c *call) error {
	ctx, cancel := c.proposing()
	defer cancel()
	nodes, err := h.members.Nodes(ctx)
	if err != nil {
		return err
	}
	return c.writeJSON(api.Cluster{Nodes: nodes})
}

func (h *clusterHandler) versions(c *call) error {
	ctx, cancel := c.proposing()
	defer cancel()
	v, err := h.members.Versions(ctx)
	if err != nil {
		return err
	}
	out := api.Versions{InForce: v.InForce}
	for _, n := range v.Nodes {
		out.Nodes = append(out.Nodes, api.NodeVersion(n))
	}
	return c.writeJSON(out)
}

func (h *clusterHandler) finalize(c *call) error {
	if c.r.ContentLength != 0 { // the step cannot be undone, so an unknown option must not be ignored
		if err := c.readJSON(nil, maxMemberBody, &struct{}{}); err != nil {
			return err
		}
	}
	ctx, cancel := c.proposing()
	defer cancel()
	if err := h.members.FinalizeUpgrade(ctx); err != nil {
		return err
	}
	c.log.Info("an operator finalized the upgrade")
	return h.versions(c)
}

func (h *clusterHandler) giveUp(c *call) error {
	var in api.GiveUp
	if err := c.readJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	if err := h.members.GiveUp(ctx, in.Province); err != nil {
		return err
	}
	c.log.Warn("an operator gave up the published changes that only one other province may have", "province", in.Province)
	return c.writeJSON(api.Done{Done: true})
}

// change applies the membership change that the last element of the route names.
func (h *clusterHandler) change(c *call) (err error) {
	var in api.MemberChange
	if err := c.readJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	name := path.Base(c.r.Pattern)
	c.log.Info("changing the members", "change", name, "member", in.ID, "force", in.Force)
	switch name {
	case "promote":
		err = h.members.Promote(ctx, in.ID, in.Force)
	case "demote":
		err = h.members.Demote(ctx, in.ID, in.Force)
	case "remove":
		err = h.members.Remove(ctx, in.ID, in.Force)
	case "move":
		err = h.members.Move(ctx, in.ID, in.Address)
	case "transfer-leader":
		err = h.members.TransferLeader(ctx, in.ID)
	default:
		err = fmt.Errorf("unknown membership change %q", name)
	}
	if err != nil {
		return err
	}
	return c.writeJSON(api.Done{Done: true})
}

func (h *clusterHandler) newJoinToken(c *call) error {
	var in api.TokenRequest
	if err := c.readJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}
	if limit := int64(consensus.MaxTokenLife / time.Second); in.Seconds < 1 || in.Seconds > limit {
		return trust.Refuse(trust.Malformed, "seconds: want 1 to %d", limit)
	}
	ctx, cancel := c.proposing()
	defer cancel()
	token, digest := access.NewToken()
	out := api.JoinToken{Token: token, Expires: h.now().Add(time.Duration(in.Seconds) * time.Second)}
	if err := h.members.AddJoinToken(ctx, digest, out.Expires); err != nil {
		return err
	}
	return c.writeJSON(out)
}

// join adds a node. Its bearer token is a join token, which is in the cluster's state and not in the file of access tokens.
func (h *clusterHandler) join(c *call) error {
	token := bearerToken(c.r)
	if token == "" {
		return access.ErrUnknownToken
	}
	var in api.Join
	if err := c.readJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}
	ctx, cancel := c.proposing()
	defer cancel()
	if err := h.members.Join(ctx, sm3.Sum([]byte(token)), consensus.NewMember(in)); err != nil {
		return err
	}
	c.log.Info("a node joined", "member", in.ID, "address", in.Address)
	return h.list(c)
}
