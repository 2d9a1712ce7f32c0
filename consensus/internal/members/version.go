package members

import (
	"context"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// callVersion asks for the newest cluster version that the called node supports.
const callVersion = "version"

// ClusterVersions describes the progress of an upgrade.
type ClusterVersions struct {
	InForce uint64        `json:"inForce"` // the cluster version that the responding node has applied
	Nodes   []NodeVersion `json:"nodes"`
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
		err = trust.Refuse(trust.Behind, "%s is not responding; start it or remove it from the cluster", oldestNode.ID)
	case oldestNode.Newest < version:
		err = trust.Refuse(trust.Behind, "%s supports cluster version %d, but other nodes support %d; upgrade it first",
			oldestNode.ID, oldestNode.Newest, version)
	}

	return version, err
}

// Versions polls all members, including non-voters.
func (m *Monitor) Versions(ctx context.Context) (versions ClusterVersions, err error) {
	ids := replica.ServerIDs(m.replica.Servers())
	slices.Sort(ids)
	versionsByID := transport.Poll(ctx, ids, func(ctx context.Context, id string) (uint64, error) {
		if id == m.cfg.NodeID {
			return m.cfg.NewestClusterVersion(), nil
		}

		return transport.Invoke[uint64](ctx, m.replica.Endpoint(), id, callVersion, transport.Empty{})
	})

	for _, id := range ids {
		versions.Nodes = append(versions.Nodes, NodeVersion{id, versionsByID[id]})
	}

	tx := m.replica.StateSource().ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return versions, err
	}

	versions.InForce, err = state.ClusterVersion(db)
	return versions, err
}

// finalizeUpgrade runs under the membership change lock, so no node joins between the poll and the
// commit.
func (m *Manager) finalizeUpgrade(ctx context.Context) error {
	versions, err := m.monitor.Versions(ctx)
	if err != nil {
		return err
	}

	target, err := versions.Target()
	if err != nil {
		return err
	}

	return m.commit(ctx, &state.RaiseClusterVersion{Version: target})
}
