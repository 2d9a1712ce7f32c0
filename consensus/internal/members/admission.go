package members

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// A node that lost its data has forgotten its vote. Under its old id it could vote twice and elect two
// leaders in one term. A data directory therefore exchanges no Raft traffic until it is admitted.
//
// A founding directory (one that was bootstrapped or restored) is admitted once every other founder
// has recorded it. Each founder then permanently rejects any other directory under that id. Other
// directories, and founding directories that start late, are admitted when the cluster commits a
// state.Register command. The leader registers the founders that it has recorded, so that later
// members know them too.

func (p *Peers) newHello(purpose connPurpose) hello {
	identity := p.cfg.DataDir.Identity()
	msg := hello{
		Version:     protocolVersion,
		Purpose:     purpose,
		Cluster:     identity.Cluster,
		ID:          identity.Node,
		Address:     p.cfg.Address(identity.Node),
		Incarnation: identity.Incarnation,
		Process:     p.processID,
		IsFounding:  identity.Founding,
		IsAdmitted:  identity.Admitted,
		Origin:      identity.Origin,
		Nonce:       newNonce(),
	}
	if s, err := replica.FindServer(p.raftServers(), msg.ID); err == nil && string(s.Address) == msg.Address {
		msg.ConfigIndex = p.raftConfigIndex()
	}

	return msg
}

// incarnationOf returns the incarnation of a member's data directory as this node knows it, or zero
// if it is unknown.
func (p *Peers) incarnationOf(id string) state.Incarnation {
	return cmp.Or(p.records.Registrations()[id].Incarnation, p.cfg.DataDir.Identity().Met[id])
}

// evaluateHello returns the result for a hello whose sender has been authenticated. For
// startSighting, see processTracker.observe.
func (p *Peers) evaluateHello(remote hello, startSighting uint64) handshakeResult {
	local := p.cfg.DataDir.Identity()
	knownIncarnation := p.incarnationOf(remote.ID)
	addr := raft.ServerAddress(remote.Address)
	switch server, err := replica.FindServer(p.raftServers(), remote.ID); {
	case remote.Version != protocolVersion:
		return resultf(
			statusUnknown,
			"%.64q uses cluster protocol %d, but %s uses %d: install the same version of hutong on all nodes",
			remote.ID, remote.Version, local.Node, protocolVersion,
		)
	case remote.Cluster != local.Cluster:
		return resultf(statusUnknown, "the connecting node belongs to cluster %s, but %s belongs to cluster %s",
			remote.Cluster.Short(), local.Node, local.Cluster.Short())
	case p.records.IsRemoved(remote.ID):
		return resultf(statusRemoved, "%s was removed from the cluster", remote.ID)
	case !slices.Contains(replica.ServerIDs(p.Servers()), remote.ID):
		return resultf(statusUnknown, "%.100q is not a member of the cluster", remote.ID)
	case err == nil && !p.addresses.mayBeAt(server, addr) && remote.ConfigIndex <= p.raftConfigIndex():
		return resultf(statusWrongAddress, "the cluster expects %s at %s, but this process claims to be at %.100q",
			remote.ID, p.addresses.resolve(server), addr)
	case remote.IsFounding && local.Founding && !remote.IsAdmitted && knownIncarnation.IsZero() && remote.Origin != local.Origin:
		return resultf(
			statusUnknown,
			"%s and %s were not restored from the same backup with the same options; restore the same file on all nodes",
			remote.ID,
			local.Node,
		)
	case !knownIncarnation.IsZero() && knownIncarnation != remote.Incarnation:
		return resultf(statusWiped, "%s has a different data directory on record for %s", local.Node, remote.ID)
	case p.processes.observe(remote.ID, remote.Process, startSighting):
		return resultf(statusDuplicate, "two processes are running as %s", remote.ID)
	}

	p.addresses.recordSeen(remote.ID, addr)
	switch {
	case remote.Purpose != purposeCheck && (!p.IsParticipating() || p.replica.Supervisor().CheckRunning() != nil):
		return resultf(statusRetryLater, "%s is not participating in the cluster yet", local.Node)
	case remote.Purpose == purposeCall && p.replica.Raft() == nil: // the port opens before Raft starts
		return resultf(statusRetryLater, "%s is still starting", local.Node)
	case remote.Purpose == purposeCall && knownIncarnation.IsZero(): // a join token alone does not permit calls
		return resultf(statusRetryLater, "%s does not know the data directory of %s yet", local.Node, remote.ID)
	case remote.Purpose != purposeCheck || remote.IsAdmitted:
		return handshakeResult{Status: statusAccepted}
	}

	status, err := p.admitDirectory(remote, local)
	if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.MemberExists {
		return handshakeResult{Status: statusWiped, Text: refusal.Detail}
	} else if err != nil {
		return resultf(statusRetryLater, "%s cannot decide yet: %v", local.Node, err)
	}

	return handshakeResult{Status: status}
}

// admitDirectory records or registers the dialer's directory. It returns a MemberExists refusal if
// a different directory is already known.
func (p *Peers) admitDirectory(remote hello, local datadir.Identity) (handshakeStatus, error) {
	switch isMember := slices.Contains(p.founders(), remote.ID); {
	case p.records.Registrations()[remote.ID].Incarnation == remote.Incarnation:
		return statusRegistered, nil
	case remote.IsFounding && local.Founding && isMember:
		return statusRecorded, p.recordFounder(remote.ID, remote.Incarnation)
	case !local.Admitted || p.replica.Raft() == nil:
		return statusRetryLater, state.ErrNoLeader
	case !isMember: // the configuration may name a node that has not joined yet
		return statusRetryLater, fmt.Errorf("%s has not joined the cluster, as far as %s knows", remote.ID, local.Node)
	}

	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()

	return statusRegistered, p.cfg.Register(ctx, RegisterRequest{ID: remote.ID, Incarnation: remote.Incarnation})
}

// recordFounder durably stores the first directory that a founder presents.
func (p *Peers) recordFounder(id string, incarnation state.Incarnation) error {
	if _, isKnown := p.cfg.DataDir.Identity().Met[id]; !isKnown {
		err := p.cfg.DataDir.UpdateIdentity(func(identity *datadir.Identity) {
			incarnations := map[string]state.Incarnation{id: incarnation}
			maps.Copy(incarnations, identity.Met) // a concurrent connection may have been first
			identity.Met = incarnations
		})
		if err != nil {
			return err
		}

		select {
		case p.wake <- struct{}{}:
		default:
		}
	}

	if p.cfg.DataDir.Identity().Met[id] != incarnation {
		return trust.Refuse(trust.MemberExists, "%s has a different data directory on record for %s", p.cfg.NodeID, id)
	}

	return nil
}

// ConfirmIncarnation asks the member id whether incarnation identifies its data directory. Without
// this check, another member could lock it out by registering a false directory.
func (p *Peers) ConfirmIncarnation(id string, incarnation state.Incarnation) error {
	if p.port == nil {
		return nil // without handshakes no directory is checked
	}

	s, err := replica.FindServer(p.Servers(), id)
	if err != nil {
		return err
	}

	_, remote, _, err := p.dial(s.Address, purposeCheck, checkTimeout)
	if err != nil {
		return fmt.Errorf("asking %s for its data directory: %w", id, err)
	}

	if remote.Incarnation != incarnation {
		return trust.Refuse(trust.Contradiction, "%s reports a different data directory", id)
	}

	return nil
}
