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

	"github.com/cenkalti/backoff/v7"
)

const (
	// membershipCheckTimeout bounds one handshake of a membership check.
	membershipCheckTimeout = 2 * time.Second
	// minCheckBackoff is the initial pause between the membership checks of a node that is not
	// participating. The pause doubles up to membershipCheckTimeout.
	minCheckBackoff = 200 * time.Millisecond
)

// Run gets this node admitted and then checks periodically that the others still accept it, until
// ctx is done. It returns a StopError if the node is excluded. Raft must be running.
func (n *Network) Run(ctx context.Context) error {
	if n.port == nil {
		return nil
	}

	otherIDs := replica.WithoutIDs(replica.ServerIDs(n.cfg.Servers()), n.cfg.NodeID)
	removedIDs := slices.DeleteFunc(otherIDs, func(id string) bool { return !n.memberRecords.IsRemoved(id) })
	if len(removedIDs) > 0 {
		n.cfg.Logger.Warn(
			"the configuration names nodes that were removed from the cluster; they are ignored",
			"members", strings.Join(removedIDs, ", "),
			"remedy", "run `hutong province pack` to write a bundle with the current members, and install it",
		)
	}

	n.replica.Supervisor().Go(func() error { return n.logUnreachable(ctx) })
	n.replica.Supervisor().Go(func() error { return n.keepVoterConnectionsOpen(ctx) })
	checkBackoff := backoff.ExponentialBackOff{
		InitialInterval: minCheckBackoff,
		MaxInterval:     membershipCheckTimeout,
		Multiplier:      2,
	}
	for loggedFounders := ""; ; {
		pendingFounders, err := n.checkMembership(ctx)
		if err != nil {
			return err
		}

		if err := n.addressBook.flush(n.cfg.DataDir); err != nil {
			n.cfg.Logger.Warn("cannot remove a member's previous address from the disk", "error", err)
		}

		pendingList := strings.Join(pendingFounders, ", ")
		if pendingList != loggedFounders && !n.cfg.DataDir.Identity().Admitted {
			n.cfg.Logger.Info("this node is waiting to be admitted", "has_not_met", pendingList)
			loggedFounders = pendingList
		}

		pause := n.cfg.MembershipCheckInterval
		if !n.IsParticipating() {
			pause = min(pause, checkBackoff.NextBackOff())
		}

		select {
		case <-time.After(pause):
		case <-n.founderRecordedCh:
			checkBackoff.Reset()
		case <-ctx.Done():
			return nil
		}
	}
}

// checkMembership performs a handshake with every other member and acts on the results. It returns
// the founders that have not yet recorded this node.
func (n *Network) checkMembership(ctx context.Context) (pendingFounders []string, err error) {
	selfID := n.cfg.NodeID
	servers := n.Servers()
	if n.memberRecords.IsRemoved(selfID) {
		return nil, newExclusionError(replica.ExitRemoved, "%s was removed from the cluster", selfID)
	}

	results := transport.Poll(
		ctx,
		replica.WithoutIDs(replica.ServerIDs(servers), selfID),
		func(_ context.Context, id string) (handshakeResult, error) {
			s, _ := replica.FindServer(servers, id)
			_, _, res, err := n.dialAndHandshake(s.Address, purposeCheck, membershipCheckTimeout)
			if err != nil {
				n.cfg.Logger.Debug("membership check failed", "member", id, "error", err)
			}

			return res, err
		},
	)

	if err := n.checkExclusion(results); err != nil {
		return nil, err
	}

	pendingFounders = slices.DeleteFunc(n.founderIDs(), func(id string) bool {
		return id == selfID || results[id].Status == statusRecordedByFounder
	})

	isRegistered := slices.ContainsFunc(servers, func(s raft.Server) bool {
		return results[string(s.ID)].Status == statusRegisteredInCluster
	})

	switch identity := n.cfg.DataDir.Identity(); {
	case n.replica.Supervisor().CheckRunning() != nil:
	case identity.Admitted && n.replica.IsLeader():
		n.registerFounders(ctx, identity)
		n.commitAddressChanges(ctx)
	case !identity.Admitted && (isRegistered || (identity.Founding && len(pendingFounders) == 0)):
		if err := n.cfg.DataDir.UpdateIdentity(func(id *datadir.Identity) { id.Admitted = true }); err != nil {
			n.replica.Supervisor().ExitOnDiskFailure(err)
			return nil, err
		}

		n.cfg.Logger.Info("this node was admitted", "registered", isRegistered)
	}

	return pendingFounders, nil
}

// registerFounders commits the leader's own data directory and those that it has recorded for the
// other founders.
func (n *Network) registerFounders(ctx context.Context, identity datadir.Identity) {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.Timeout())
	defer cancel()

	registrations := n.memberRecords.Registrations()
	for _, id := range n.founderIDs() {
		incarnation := identity.Met[id]
		if id == identity.Node {
			incarnation = identity.Incarnation
		}

		if incarnation.IsZero() || !registrations[id].Incarnation.IsZero() || n.memberRecords.IsRemoved(id) {
			continue
		}

		err := n.cfg.RegisterDataDir(ctx, RegisterDataDirRequest{ID: id, Incarnation: incarnation})
		if err != nil && n.replica.Supervisor().CheckRunning() == nil {
			n.cfg.Logger.Warn("cannot register the data directory of a node", "member", id, "error", err)
		}
	}
}
