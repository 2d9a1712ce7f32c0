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
	// checkTimeout bounds one handshake of a membership check.
	checkTimeout = 2 * time.Second
	// minBackoff is the initial pause between the membership checks of a node that is not
	// participating. The pause doubles up to checkTimeout.
	minBackoff = 200 * time.Millisecond
)

// Run gets this node admitted and then checks periodically that the others still accept it, until
// ctx is done. It returns a StopError if the node is excluded. Raft must be running.
func (p *Peers) Run(ctx context.Context) error {
	if p.port == nil {
		return nil
	}

	otherIDs := replica.Without(replica.ServerIDs(p.cfg.Servers()), p.cfg.NodeID)
	if removedIDs := slices.DeleteFunc(
		otherIDs,
		func(id string) bool { return !p.records.IsRemoved(id) },
	); len(
		removedIDs,
	) > 0 {
		p.cfg.Logger.Warn(
			"the configuration names nodes that were removed from the cluster; they are ignored",
			"members", strings.Join(removedIDs, ", "),
			"remedy", "run `hutong province pack` to write a bundle with the current members, and install it",
		)
	}

	p.replica.Supervisor().Go(func() error { return p.logUnreachable(ctx) })
	p.replica.Supervisor().Go(func() error { return p.stayConnected(ctx) })
	checkBackoff := backoff.ExponentialBackOff{InitialInterval: minBackoff, MaxInterval: checkTimeout, Multiplier: 2}
	for loggedFounders := ""; ; {
		pendingFounders, err := p.checkMembership(ctx)
		if err != nil {
			return err
		}

		if err := p.addresses.flush(p.cfg.DataDir); err != nil {
			p.cfg.Logger.Warn("cannot remove a member's previous address from the disk", "error", err)
		}

		if text := strings.Join(pendingFounders, ", "); text != loggedFounders && !p.cfg.DataDir.Identity().Admitted {
			p.cfg.Logger.Info("this node is waiting to be admitted", "has_not_met", text)
			loggedFounders = text
		}

		pause := p.cfg.MembershipCheckInterval
		if !p.IsParticipating() {
			pause = min(pause, checkBackoff.NextBackOff())
		}

		select {
		case <-time.After(pause):
		case <-p.wake:
			checkBackoff.Reset()
		case <-ctx.Done():
			return nil
		}
	}
}

// checkMembership performs a handshake with every other member and acts on the results. It returns
// the founders that have not yet recorded this node.
func (p *Peers) checkMembership(ctx context.Context) (pendingFounders []string, err error) {
	selfID := p.cfg.NodeID
	servers := p.Servers()
	if p.records.IsRemoved(selfID) {
		return nil, newExclusionError(replica.ExitRemoved, "%s was removed from the cluster", selfID)
	}

	results := transport.Poll(
		ctx,
		replica.Without(replica.ServerIDs(servers), selfID),
		func(_ context.Context, id string) (handshakeResult, error) {
			s, _ := replica.FindServer(servers, id)
			_, _, res, err := p.dial(s.Address, purposeCheck, checkTimeout)
			if err != nil {
				p.cfg.Logger.Debug("membership check failed", "member", id, "error", err)
			}

			return res, err
		},
	)

	if err := p.checkExclusion(results); err != nil {
		return nil, err
	}

	pendingFounders = slices.DeleteFunc(p.founders(), func(id string) bool {
		return id == selfID || results[id].Status == statusRecorded
	})

	isRegistered := slices.ContainsFunc(servers, func(s raft.Server) bool {
		return results[string(s.ID)].Status == statusRegistered
	})

	switch identity := p.cfg.DataDir.Identity(); {
	case p.replica.Supervisor().CheckRunning() != nil:
	case identity.Admitted && p.replica.IsLeader():
		p.registerFounders(ctx, identity)
		p.commitMoves(ctx)
	case !identity.Admitted && (isRegistered || (identity.Founding && len(pendingFounders) == 0)):
		if err := p.cfg.DataDir.UpdateIdentity(func(id *datadir.Identity) { id.Admitted = true }); err != nil {
			p.replica.Supervisor().ExitOnDiskFailure(err)
			return nil, err
		}

		p.cfg.Logger.Info("this node was admitted", "registered", isRegistered)
	}

	return pendingFounders, nil
}

// registerFounders commits the leader's own data directory and those that it has recorded for the
// other founders.
func (p *Peers) registerFounders(ctx context.Context, identity datadir.Identity) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.Timeout())
	defer cancel()

	registrations := p.records.Registrations()
	for _, id := range p.founders() {
		incarnation := identity.Met[id]
		if id == identity.Node {
			incarnation = identity.Incarnation
		}

		if incarnation.IsZero() || !registrations[id].Incarnation.IsZero() || p.records.IsRemoved(id) {
			continue
		}

		err := p.cfg.Register(ctx, RegisterRequest{ID: id, Incarnation: incarnation})
		if err != nil && p.replica.Supervisor().CheckRunning() == nil {
			p.cfg.Logger.Warn("cannot register the data directory of a node", "member", id, "error", err)
		}
	}
}
