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

// Versions describes the progress of an upgrade.
type Versions struct {
	InForce uint64        `json:"inForce"` // the cluster version that the responding node has applied
	Nodes   []NodeVersion `json:"nodes"`
}

// A NodeVersion is the newest cluster version that a member's build supports.
type NodeVersion struct {
	ID     string `json:"id"`
	Newest uint64 `json:"newest"` // 0: the member does not respond
}

// Target returns the newest version that any member supports. It returns a Behind refusal unless
// all members respond and support it.
func (v Versions) Target() (version uint64, err error) {
	oldest := NodeVersion{Newest: math.MaxUint64}
	for _, n := range v.Nodes {
		version = max(version, n.Newest)
		if n.Newest < oldest.Newest {
			oldest = n
		}
	}

	switch {
	case oldest.Newest == 0:
		err = trust.Refuse(trust.Behind, "%s does not respond; start it or remove it from the cluster", oldest.ID)
	case oldest.Newest < version:
		err = trust.Refuse(trust.Behind, "%s supports cluster version %d, other nodes support %d; upgrade it first",
			oldest.ID, oldest.Newest, version)
	}

	return version, err
}

// Versions polls all members, including non-voters.
func (m *Monitor) Versions(ctx context.Context) (v Versions, err error) {
	ids := replica.IDs(m.core.Servers())
	slices.Sort(ids)
	newest := transport.Poll(ctx, ids, func(ctx context.Context, id string) (uint64, error) {
		if id == m.cfg.NodeID {
			return m.cfg.NewestVersion(), nil
		}

		return transport.Ask[uint64](ctx, m.core.Calls(), id, callVersion, transport.Nothing{})
	})

	for _, id := range ids {
		v.Nodes = append(v.Nodes, NodeVersion{id, newest[id]})
	}

	tx := m.core.Source().ReadTx()
	defer tx.Close()

	db, err := tx.Database()
	if err == nil {
		v.InForce, err = state.ClusterVersion(db)
	}

	return v, err
}

// finalize runs under the lock of membership changes, so no node joins between the poll and the commit.
func (m *Manager) finalize(ctx context.Context) error {
	v, err := m.monitor.Versions(ctx)
	if err != nil {
		return err
	}

	target, err := v.Target()
	if err != nil {
		return err
	}

	return m.commit(ctx, &state.RaiseVersion{To: target})
}
