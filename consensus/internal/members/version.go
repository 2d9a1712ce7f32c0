package members

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

const (
	// callVersion asks for the newest cluster version that the called node supports.
	callVersion = "version"
	// callFreeSpace asks for the free space on the called node's disk, in bytes.
	callFreeSpace = "free-space"
)

// ClusterVersions describes the progress of an upgrade.
type ClusterVersions struct {
	InForce uint64        `json:"inForce"` // the cluster version that the responding node has applied
	Nodes   []NodeVersion `json:"nodes"`
	// Unconverted is the number of provinces whose trust lists the responding node still has in the
	// form of an earlier version than InForce.
	Unconverted int `json:"unconverted,omitzero"`
}

// A NodeVersion is the newest cluster version that a member's build supports.
type NodeVersion struct {
	ID     string `json:"id"`
	Newest uint64 `json:"newest"` // 0 if the member did not respond
}

// Target returns the newest version that any member supports. It returns a Behind refusal unless
// all members respond and support it.
func (v ClusterVersions) Target() (version uint64, err error) {
	oldestNode := NodeVersion{Newest: math.MaxUint64}
	for _, n := range v.Nodes {
		version = max(version, n.Newest)
		if n.Newest < oldestNode.Newest {
			oldestNode = n
		}
	}

	switch {
	case oldestNode.Newest == 0:
		err = refuseUnresponsive(oldestNode.ID)
	case oldestNode.Newest < version:
		err = refuseOutdated(oldestNode, version)
	}

	return version, err
}

// Versions polls all members, including non-voters.
func (m *Monitor) Versions(ctx context.Context) (versions ClusterVersions, err error) {
	versions.Nodes = m.pollVersions(ctx)

	tx := m.replica.StateSource().ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return versions, err
	}

	versions.InForce = tx.View.ClusterVersion
	if versions.InForce >= state.VersionListBlocks {
		versions.Unconverted, err = state.CountUnconvertedProvinces(db)
	}

	return versions, err
}

func (m *Monitor) pollVersions(ctx context.Context) (nodes []NodeVersion) {
	ids := replica.ServerIDs(m.replica.Servers())
	slices.Sort(ids)
	versionsByID := transport.Poll(ctx, ids, func(ctx context.Context, id string) (uint64, error) {
		if id == m.cfg.NodeID {
			return m.cfg.NewestClusterVersion(), nil
		}

		return transport.Invoke[uint64](ctx, m.replica.Endpoint(), id, callVersion, transport.Empty{})
	})

	for _, id := range ids {
		nodes = append(nodes, NodeVersion{id, versionsByID[id]})
	}

	return nodes
}

// localFreeSpace returns the free bytes on this node's disk. A file system that does not report them
// is treated as unlimited.
func (m *Monitor) localFreeSpace() uint64 {
	usage, err := m.cfg.FileSystem().GetDiskUsage(m.cfg.Dir)
	if err != nil {
		return math.MaxUint64
	}

	return usage.AvailBytes
}

func refuseOutdated(n NodeVersion, wantedVersion uint64) error {
	return trust.Refuse(trust.Behind, "%s supports cluster version %d, but other nodes support %d; upgrade it first",
		n.ID, n.Newest, wantedVersion)
}

func refuseUnresponsive(id string) error {
	return trust.Refuse(trust.Behind, "%s is not responding; start it or remove it from the cluster", id)
}

// finalizeUpgrade runs under the membership change lock, so no node joins between the poll and the
// commit.
func (m *Manager) finalizeUpgrade(ctx context.Context) error {
	target, err := ClusterVersions{Nodes: m.monitor.pollVersions(ctx)}.Target()
	if err != nil {
		return err
	}

	if err := m.checkConversionFits(ctx); err != nil {
		return err
	}

	return m.commit(ctx, &state.RaiseClusterVersion{Version: target})
}

// SetVersionOfNewCluster raises the version of a cluster that has stored nothing yet, so that its
// operator has nothing to finalize. It does nothing for any other cluster.
//
// The version is the newest that all responding members support. A founder that is down must not
// hold up the others, nor leave them on an old version unnoticed.
func (m *Manager) SetVersionOfNewCluster(ctx context.Context) error {
	return m.runMembershipChange(ctx, func() error {
		if !m.proposer.IsReady() { // the state may be missing the entries of earlier leaders
			if err := m.replica.Barrier(ctx); err != nil {
				return err
			}
		}

		tx := m.replica.StateSource().ReadTx()
		defer tx.Close()

		isUnused, err := state.IsUnused(tx.StoreReader())
		if err != nil {
			return fmt.Errorf("reading the records of the provinces: %w", err)
		}

		if !isUnused {
			return nil
		}

		version := m.cfg.NewestClusterVersion()
		for _, n := range m.monitor.pollVersions(ctx) {
			if n.Newest > 0 {
				version = min(version, n.Newest)
			}
		}

		if version <= tx.View.ClusterVersion {
			return nil
		}

		return m.commit(ctx, &state.RaiseClusterVersion{Version: version})
	})
}
