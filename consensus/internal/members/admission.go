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
// state.RegisterDataDir command. The leader registers the founders that it has recorded, so that
// later members know them too.

func (n *Network) newHello(purpose connPurpose) hello {
	identity := n.cfg.DataDir.Identity()
	msg := hello{
		Version:     protocolVersion,
		Purpose:     purpose,
		Cluster:     identity.Cluster,
		ID:          identity.Node,
		Address:     n.cfg.MemberAddress(identity.Node),
		Incarnation: identity.Incarnation,
		Process:     n.processID,
		IsFounding:  identity.Founding,
		IsAdmitted:  identity.Admitted,
		Origin:      identity.Origin,
		Nonce:       newNonce(),
	}
	if s, err := replica.FindServer(n.raftServers(), msg.ID); err == nil && string(s.Address) == msg.Address {
		msg.ConfigIndex = n.raftConfigIndex()
	}

	return msg
}

// incarnationOf returns the incarnation of a member's data directory as this node knows it, or zero
// if it is unknown.
func (n *Network) incarnationOf(id string) state.Incarnation {
	return cmp.Or(n.memberRecords.Registrations()[id].Incarnation, n.cfg.DataDir.Identity().Met[id])
}

// evaluateHello returns the result for a hello whose sender has been authenticated. For
// startSequence, see processTracker.observeAndDetectDuplicate.
func (n *Network) evaluateHello(remote hello, startSequence uint64) handshakeResult {
	localIdentity := n.cfg.DataDir.Identity()
	knownIncarnation := n.incarnationOf(remote.ID)
	addr := raft.ServerAddress(remote.Address)
	server, err := replica.FindServer(n.raftServers(), remote.ID)
	isInRaftConfig := err == nil
	switch {
	case remote.Version != protocolVersion:
		return handshakeResultf(statusUnknownNode,
			"%.64q uses cluster protocol %d, but %s uses %d: install the same version of hutong on all nodes",
			remote.ID, remote.Version, localIdentity.Node, protocolVersion)
	case remote.Cluster != localIdentity.Cluster:
		return handshakeResultf(statusUnknownNode,
			"the connecting node belongs to cluster %s, but %s belongs to cluster %s",
			remote.Cluster.Short(), localIdentity.Node, localIdentity.Cluster.Short())
	case n.memberRecords.IsRemoved(remote.ID):
		return handshakeResultf(statusRemoved, "%s was removed from the cluster", remote.ID)
	case !slices.Contains(replica.ServerIDs(n.Servers()), remote.ID):
		return handshakeResultf(statusUnknownNode, "%.100q is not a member of the cluster", remote.ID)
	case isInRaftConfig && !n.addressBook.mayBeAt(server, addr) && remote.ConfigIndex <= n.raftConfigIndex():
		return handshakeResultf(statusWrongAddress,
			"the cluster expects %s at %s, but this process claims to be at %.100q",
			remote.ID, n.addressBook.resolve(server), addr)
	case remote.IsFounding && localIdentity.Founding && !remote.IsAdmitted &&
		knownIncarnation.IsZero() && remote.Origin != localIdentity.Origin:
		return handshakeResultf(statusUnknownNode,
			"%s and %s were not restored from the same backup with the same options; restore the same file on all nodes",
			remote.ID, localIdentity.Node)
	case !knownIncarnation.IsZero() && knownIncarnation != remote.Incarnation:
		return handshakeResultf(statusWiped, "%s has a different data directory on record for %s",
			localIdentity.Node, remote.ID)
	case n.processTracker.observeAndDetectDuplicate(remote.ID, remote.Process, startSequence):
		return handshakeResultf(statusDuplicate, "two processes are running as %s", remote.ID)
	}

	n.addressBook.recordSeenAddress(remote.ID, addr)
	switch {
	case remote.Purpose != purposeCheck && (!n.IsParticipating() || n.replica.Supervisor().CheckRunning() != nil):
		return handshakeResultf(statusRetryLater, "%s is not participating in the cluster yet", localIdentity.Node)
	case remote.Purpose == purposeCall && n.replica.Raft() == nil: // the port opens before Raft starts
		return handshakeResultf(statusRetryLater, "%s is still starting", localIdentity.Node)
	case remote.Purpose == purposeCall && knownIncarnation.IsZero(): // a join token alone does not permit calls
		return handshakeResultf(statusRetryLater, "%s does not know the data directory of %s yet",
			localIdentity.Node, remote.ID)
	case remote.Purpose != purposeCheck || remote.IsAdmitted:
		return handshakeResult{Status: statusAccepted}
	}

	status, err := n.admitDataDir(remote, localIdentity)
	if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.MemberExists {
		return handshakeResult{Status: statusWiped, Text: refusal.Detail}
	} else if err != nil {
		return handshakeResultf(statusRetryLater, "%s cannot decide yet: %v", localIdentity.Node, err)
	}

	return handshakeResult{Status: status}
}

// admitDataDir records or registers the dialer's directory. It returns a MemberExists refusal if a
// different directory is already known.
func (n *Network) admitDataDir(remote hello, localIdentity datadir.Identity) (handshakeStatus, error) {
	switch isMember := slices.Contains(n.founderIDs(), remote.ID); {
	case n.memberRecords.Registrations()[remote.ID].Incarnation == remote.Incarnation:
		return statusRegisteredInCluster, nil
	case remote.IsFounding && localIdentity.Founding && isMember:
		return statusRecordedByFounder, n.recordFounder(remote.ID, remote.Incarnation)
	case !localIdentity.Admitted || n.replica.Raft() == nil:
		return statusRetryLater, state.ErrNoLeader
	case !isMember: // the configuration may name a node that has not joined yet
		return statusRetryLater, fmt.Errorf("%s has not joined the cluster, as far as %s knows",
			remote.ID, localIdentity.Node)
	}

	ctx, cancel := context.WithTimeout(context.Background(), membershipCheckTimeout)
	defer cancel()

	return statusRegisteredInCluster, n.cfg.RegisterDataDir(
		ctx,
		RegisterDataDirRequest{ID: remote.ID, Incarnation: remote.Incarnation},
	)
}

// recordFounder durably stores the first directory that a founder presents.
func (n *Network) recordFounder(id string, incarnation state.Incarnation) error {
	if _, isKnown := n.cfg.DataDir.Identity().Met[id]; !isKnown {
		err := n.cfg.DataDir.UpdateIdentity(func(identity *datadir.Identity) {
			incarnations := map[string]state.Incarnation{id: incarnation}
			maps.Copy(incarnations, identity.Met) // a concurrent connection may have been first
			identity.Met = incarnations
		})
		if err != nil {
			return err
		}

		select {
		case n.founderRecordedCh <- struct{}{}:
		default:
		}
	}

	if n.cfg.DataDir.Identity().Met[id] != incarnation {
		return trust.Refuse(trust.MemberExists, "%s has a different data directory on record for %s", n.cfg.NodeID, id)
	}

	return nil
}

// ConfirmIncarnation asks the member id whether incarnation identifies its data directory. Without
// this check, another member could lock it out by registering a false directory.
func (n *Network) ConfirmIncarnation(id string, incarnation state.Incarnation) error {
	if n.port == nil {
		return nil // without handshakes no directory is checked
	}

	s, err := replica.FindServer(n.Servers(), id)
	if err != nil {
		return err
	}

	_, remote, _, err := n.dialAndHandshake(s.Address, purposeCheck, membershipCheckTimeout)
	if err != nil {
		return fmt.Errorf("asking %s for its data directory: %w", id, err)
	}

	if remote.Incarnation != incarnation {
		return trust.Refuse(trust.Contradiction, "%s reports a different data directory", id)
	}

	return nil
}
