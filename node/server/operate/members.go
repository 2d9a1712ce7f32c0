package operate

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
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
	Remove(ctx context.Context, id string, force, loseRecords bool) error
	TransferLeader(ctx context.Context, id string) error
	Move(ctx context.Context, id, address string) error
	Versions(ctx context.Context) (consensus.Versions, error)
	FinalizeUpgrade(ctx context.Context) error
	GiveUp(ctx context.Context, code trust.Province) error
	AcknowledgeLoss(ctx context.Context, finished trust.Time, by string) error
}

const maxMemberBody = 4 << 10

func (h *Handler) listMembers(c *route.Call) error {
	ctx, cancel := c.ProposalContext()
	defer cancel()

	nodes, err := h.cfg.Members.Nodes(ctx)
	if err != nil {
		return err
	}

	return c.WriteJSON(api.Cluster{Nodes: nodes})
}

func (h *Handler) versions(c *route.Call) error {
	ctx, cancel := c.ProposalContext()
	defer cancel()

	v, err := h.cfg.Members.Versions(ctx)
	if err != nil {
		return err
	}

	out := api.Versions{InForce: v.InForce}
	for _, n := range v.Nodes {
		out.Nodes = append(out.Nodes, api.NodeVersion(n))
	}

	return c.WriteJSON(out)
}

func (h *Handler) finalize(c *route.Call) error {
	if c.R.ContentLength != 0 { // the step cannot be undone, so an unknown option must not be ignored
		if err := c.ReadJSON(nil, maxMemberBody, &struct{}{}); err != nil {
			return err
		}
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.cfg.Members.FinalizeUpgrade(ctx); err != nil {
		return err
	}

	c.Log.Info("an operator finalized the upgrade")
	return h.versions(c)
}

func (h *Handler) giveUp(c *route.Call) error {
	var in api.GiveUp
	if err := c.ReadJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.cfg.Members.GiveUp(ctx, in.Province); err != nil {
		return err
	}

	c.Log.Warn("an operator gave up the published changes that only one other province may have",
		"province", in.Province)
	return c.WriteJSON(api.Done{Done: true})
}

func (h *Handler) loss(c *route.Call) error {
	switch v := h.Source.View(); {
	case v.Recovery != nil:
		return trust.Refuse(trust.NotReady, "the cluster is recovering: %s", recoveryReason(v))
	case v.LossReport == nil:
		return route.NotFound("This cluster has never been restored or recovered")
	default:
		return c.WriteJSON(v.LossReport)
	}
}

func (h *Handler) acknowledgeLoss(c *route.Call) error {
	var in api.LossAcknowledgement
	if err := c.ReadJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.cfg.Members.AcknowledgeLoss(ctx, in.Finished, c.Principal.Name); err != nil {
		return err
	}

	return h.loss(c)
}

// changeMember applies the membership change that the last element of the route names.
func (h *Handler) changeMember(c *route.Call) (err error) {
	var in api.MemberChange
	if err := c.ReadJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	name := path.Base(c.R.Pattern)
	c.Log.Info("changing the members", "change", name, "member", in.ID, "force", in.Force)
	switch name {
	case "promote":
		err = h.cfg.Members.Promote(ctx, in.ID, in.Force)
	case "demote":
		err = h.cfg.Members.Demote(ctx, in.ID, in.Force)
	case "remove":
		err = h.cfg.Members.Remove(ctx, in.ID, in.Force, in.LoseRecords)
	case "move":
		err = h.cfg.Members.Move(ctx, in.ID, in.Address)
	case "transfer-leader":
		err = h.cfg.Members.TransferLeader(ctx, in.ID)
	default:
		err = fmt.Errorf("unknown membership change %q", name)
	}

	if err != nil {
		return err
	}

	return c.WriteJSON(api.Done{Done: true})
}

func (h *Handler) newJoinToken(c *route.Call) error {
	var in api.TokenRequest
	if err := c.ReadJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}

	if limit := int64(consensus.MaxTokenLifetime / time.Second); in.Seconds < 1 || in.Seconds > limit {
		return trust.Refuse(trust.Malformed, "seconds: want 1 to %d", limit)
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	token, digest := access.NewToken()
	out := api.JoinToken{Token: token, Expires: h.Now().Add(time.Duration(in.Seconds) * time.Second)}
	if err := h.cfg.Members.AddJoinToken(ctx, digest, out.Expires); err != nil {
		return err
	}

	return c.WriteJSON(out)
}

// join adds a node. Its bearer token is a join token, which is in the cluster's state and not in
// the file of access tokens.
func (h *Handler) join(c *route.Call) error {
	token := route.BearerToken(c.R)
	if token == "" {
		return access.ErrUnknownToken
	}

	var in api.Join
	if err := c.ReadJSON(nil, maxMemberBody, &in); err != nil {
		return err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	if err := h.cfg.Members.Join(ctx, sm3.Sum([]byte(token)), consensus.NewMember(in)); err != nil {
		return err
	}

	c.Log.Info("a node joined", "member", in.ID, "address", in.Address)
	return h.listMembers(c)
}
