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
// A founding directory (bootstrapped or restored) is admitted when every other founder has noted
// it. Each of them then permanently rejects any other directory under that id. Other directories,
// and founding ones that start late, are admitted when the cluster commits a Register command. The
// leader registers the founders that it noted, so that later members know them too.

func (n *Peers) hello(p purpose) hello {
	id := n.cfg.Data.Identity()
	h := hello{
		Version:     protocolVersion,
		Purpose:     p,
		Cluster:     id.Cluster,
		ID:          id.Node,
		Address:     n.cfg.Address(id.Node),
		Incarnation: id.Incarnation,
		Process:     n.process,
		Founding:    id.Founding,
		Admitted:    id.Admitted,
		Origin:      id.Origin,
		Nonce:       newNonce(),
	}
	if s, err := replica.Find(n.agreed(), h.ID); err == nil && string(s.Address) == h.Address {
		h.Agreed = n.agreedIndex()
	}

	return h
}

// incarnationOf returns the data directory under which this node knows a member, or zero.
func (n *Peers) incarnationOf(id string) state.Incarnation {
	return cmp.Or(n.records.Registrations()[id].Incarnation, n.cfg.Data.Identity().Met[id])
}

// decide returns the result for a hello whose sender has been authenticated. For since, see
// processes.observe.
func (n *Peers) decide(h hello, since uint64) result {
	own := n.cfg.Data.Identity()
	known := n.incarnationOf(h.ID)
	at := raft.ServerAddress(h.Address)
	switch agreed, err := replica.Find(n.agreed(), h.ID); {
	case h.Version != protocolVersion:
		return resultf(
			statusUnknown,
			"%.64q uses cluster protocol %d, %s uses %d: install the same version of hutong on all nodes",
			h.ID, h.Version, own.Node, protocolVersion,
		)
	case h.Cluster != own.Cluster:
		return resultf(statusUnknown, "it belongs to cluster %s, %s to cluster %s",
			h.Cluster.Short(), own.Node, own.Cluster.Short())
	case n.records.Removed(h.ID):
		return resultf(statusRemoved, "%s was removed from the cluster", h.ID)
	case !slices.Contains(replica.IDs(n.Servers()), h.ID):
		return resultf(statusUnknown, "%.100q is not a member of the cluster", h.ID)
	case err == nil && !n.addresses.mayBeAt(agreed, at) && h.Agreed <= n.agreedIndex():
		return resultf(statusElsewhere, "the cluster knows %s at %s, this process claims to be at %.100q",
			h.ID, n.addresses.of(agreed), at)
	case h.Founding && own.Founding && !h.Admitted && known.IsZero() && h.Origin != own.Origin:
		return resultf(
			statusUnknown,
			"%s and %s were not restored from the same backup with the same options; restore one file on all nodes",
			h.ID, own.Node,
		)
	case !known.IsZero() && known != h.Incarnation:
		return resultf(statusWiped, "%s knows %s with another data directory", own.Node, h.ID)
	case n.processes.observe(h.ID, h.Process, since):
		return resultf(statusDuplicate, "two processes run as %s", h.ID)
	}

	n.addresses.meet(h.ID, at)
	switch {
	case h.Purpose != forCheck && (!n.Participates() || n.core.Supervisor().Usable() != nil):
		return resultf(statusLater, "%s does not participate yet", own.Node)
	case h.Purpose == forCall && n.core.Raft() == nil: // the port opens before Raft starts
		return resultf(statusLater, "%s is still starting", own.Node)
	case h.Purpose == forCall && known.IsZero(): // a join token alone does not permit calls
		return resultf(statusLater, "%s does not know the data directory of %s yet", own.Node, h.ID)
	case h.Purpose != forCheck || h.Admitted:
		return result{Status: statusAccepted}
	}

	s, err := n.admit(h, own)
	if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.MemberExists {
		return result{Status: statusWiped, Text: refusal.Detail}
	} else if err != nil {
		return resultf(statusLater, "%s cannot decide yet: %v", own.Node, err)
	}

	return result{Status: s}
}

// admit notes or registers the dialer's directory. It returns a MemberExists refusal if another one
// is known.
func (n *Peers) admit(h hello, own datadir.Identity) (status, error) {
	switch member := slices.Contains(n.founders(), h.ID); {
	case n.records.Registrations()[h.ID].Incarnation == h.Incarnation:
		return statusRegistered, nil
	case h.Founding && own.Founding && member:
		return statusNoted, n.note(h.ID, h.Incarnation)
	case !own.Admitted || n.core.Raft() == nil:
		return statusLater, state.ErrNoLeader
	case !member: // the configuration may name a node that has not joined yet
		return statusLater, fmt.Errorf("%s has not joined the cluster, as far as %s knows", h.ID, own.Node)
	}

	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()

	return statusRegistered, n.cfg.Register(ctx, Register{ID: h.ID, Incarnation: h.Incarnation})
}

// note durably stores the first directory that a founder presents.
func (n *Peers) note(id string, i state.Incarnation) error {
	if _, known := n.cfg.Data.Identity().Met[id]; !known {
		err := n.cfg.Data.UpdateIdentity(func(own *datadir.Identity) {
			met := map[string]state.Incarnation{id: i}
			maps.Copy(met, own.Met) // a concurrent connection may have been first
			own.Met = met
		})
		if err != nil {
			return err
		}

		select {
		case n.wake <- struct{}{}:
		default:
		}
	}

	if n.cfg.Data.Identity().Met[id] != i {
		return trust.Refuse(trust.MemberExists, "%s knows %s with another data directory", n.cfg.NodeID, id)
	}

	return nil
}

// Confirm asks the member id whether i is its directory. Otherwise another member could lock it out
// by registering a false one.
func (n *Peers) Confirm(id string, i state.Incarnation) error {
	if n.port == nil {
		return nil // without handshakes no directory is checked
	}

	s, err := replica.Find(n.Servers(), id)
	if err != nil {
		return err
	}

	_, theirs, _, err := n.dial(s.Address, forCheck, checkTimeout)
	if err != nil {
		return fmt.Errorf("asking %s for its data directory: %w", id, err)
	}

	if theirs.Incarnation != i {
		return trust.Refuse(trust.Contradiction, "%s reports another data directory", id)
	}

	return nil
}
