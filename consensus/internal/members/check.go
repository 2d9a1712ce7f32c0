package members

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"

	"github.com/cenkalti/backoff/v5"
)

const (
	// for one handshake of a membership check
	checkTimeout = 2 * time.Second
	// between the membership checks of a node that does not participate; doubles up to checkTimeout
	minBackoff = 200 * time.Millisecond
)

// Run gets this node admitted and then checks periodically that the others still accept it, until
// ctx is done. It returns a StopError if the node is excluded. Raft must be running.
func (n *Peers) Run(ctx context.Context) error {
	if n.port == nil {
		return nil
	}

	others := replica.Without(replica.IDs(n.cfg.Servers()), n.cfg.NodeID)
	if stale := slices.DeleteFunc(others, func(id string) bool { return !n.records.Removed(id) }); len(stale) > 0 {
		n.cfg.Logger.Warn(
			"the configuration names nodes that were removed from the cluster; they are ignored",
			"members", strings.Join(stale, ", "),
			"remedy", "`hutong province pack` writes a bundle with the current members; install it",
		)
	}

	n.core.Supervisor().Go(func() error { return n.logUnreachable(ctx) })
	n.core.Supervisor().Go(func() error { return n.stayConnected(ctx) })
	pauses := backoff.ExponentialBackOff{InitialInterval: minBackoff, MaxInterval: checkTimeout, Multiplier: 2}
	for logged := ""; ; {
		unmet, err := n.checkMembership(ctx)
		if err != nil {
			return err
		}

		if err := n.addresses.flush(n.cfg.Data); err != nil {
			n.cfg.Logger.Warn("a member's earlier address is still on the disk", "error", err)
		}

		if text := strings.Join(unmet, ", "); text != logged && !n.cfg.Data.Identity().Admitted {
			n.cfg.Logger.Info("this node is waiting to be admitted", "has_not_met", text)
			logged = text
		}

		pause := n.cfg.MembershipCheck
		if !n.Participates() {
			pause = min(pause, pauses.NextBackOff())
		}

		select {
		case <-time.After(pause):
		case <-n.wake:
			pauses.Reset()
		case <-ctx.Done():
			return nil
		}
	}
}

// checkMembership performs a handshake with every other member and acts on the results. It returns
// the founders that have not noted this node.
func (n *Peers) checkMembership(ctx context.Context) (unmet []string, err error) {
	self := n.cfg.NodeID
	servers := n.Servers()
	if n.records.Removed(self) {
		return nil, excluded(replica.ExitRemoved, "%s was removed from the cluster", self)
	}

	results := transport.Poll(
		ctx,
		replica.Without(replica.IDs(servers), self),
		func(_ context.Context, id string) (result, error) {
			s, _ := replica.Find(servers, id)
			_, _, res, err := n.dial(s.Address, forCheck, checkTimeout)
			if err != nil {
				n.cfg.Logger.Debug("membership check failed", "member", id, "error", err)
			}

			return res, err
		},
	)

	if err := n.checkExclusion(results); err != nil {
		return nil, err
	}

	unmet = slices.DeleteFunc(n.founders(), func(id string) bool {
		return id == self || results[id].Status == statusNoted
	})

	registered := slices.ContainsFunc(servers, func(s raft.Server) bool {
		return results[string(s.ID)].Status == statusRegistered
	})

	switch own := n.cfg.Data.Identity(); {
	case n.core.Supervisor().Usable() != nil:
	case own.Admitted && n.core.Leads():
		n.registerFounders(ctx, own)
		n.commitMoves(ctx)
	case !own.Admitted && (registered || (own.Founding && len(unmet) == 0)):
		if err := n.cfg.Data.UpdateIdentity(func(id *datadir.Identity) { id.Admitted = true }); err != nil {
			n.core.Supervisor().DiskFailed(err)
			return nil, err
		}

		n.cfg.Logger.Info("this node was admitted", "registered", registered)
	}

	return unmet, nil
}

// registerFounders commits the directories that this node, the leader, has noted, and its own.
func (n *Peers) registerFounders(ctx context.Context, own datadir.Identity) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Timeout())
	defer cancel()

	registrations := n.records.Registrations()
	for _, id := range n.founders() {
		i := own.Met[id]
		if id == own.Node {
			i = own.Incarnation
		}

		if i.IsZero() || !registrations[id].Incarnation.IsZero() || n.records.Removed(id) {
			continue
		}

		err := n.cfg.Register(ctx, Register{ID: id, Incarnation: i})
		if err != nil && n.core.Supervisor().Usable() == nil {
			n.cfg.Logger.Warn("the data directory of a node was not registered", "member", id, "error", err)
		}
	}
}
