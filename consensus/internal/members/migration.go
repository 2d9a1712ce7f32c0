package members

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// RaiseToListBlocks starts the migration of a cluster in version 1, by putting
// state.VersionListBlocks in force. Later versions wait for FinalizeUpgrade. Refusals: Behind (a member
// is down, outdated or short of disk space).
func (m *Manager) RaiseToListBlocks(ctx context.Context) error {
	return m.runMembershipChange(ctx, func() error {
		for _, n := range m.monitor.pollVersions(ctx) {
			if n.Newest == 0 {
				return refuseUnresponsive(n.ID)
			}

			if n.Newest < state.VersionListBlocks {
				return refuseOutdated(n, state.VersionListBlocks)
			}
		}

		if err := m.checkConversionFits(ctx); err != nil {
			return err
		}

		return m.commit(ctx, &state.RaiseClusterVersion{Version: state.VersionListBlocks})
	})
}

// checkConversionFits returns nil if all members have room for the conversion that follows cluster
// version 1, or if that version is no longer in force.
func (m *Manager) checkConversionFits(ctx context.Context) error {
	tx := m.replica.StateSource().ReadTx()
	defer tx.Close()

	if tx.View.ClusterVersion >= state.VersionListBlocks {
		return nil
	}

	neededBytes, err := state.ConversionSpace(tx)
	if err != nil {
		return err
	}

	return m.monitor.checkFreeSpace(ctx, neededBytes)
}

// checkFreeSpace returns a Behind refusal unless every member has neededBytes of free disk space.
func (m *Monitor) checkFreeSpace(ctx context.Context, neededBytes uint64) error {
	ids := replica.ServerIDs(m.replica.Servers())
	slices.Sort(ids)
	freeBytesByID := transport.Poll(ctx, ids, func(ctx context.Context, id string) (uint64, error) {
		if id == m.cfg.NodeID {
			return m.localFreeSpace(), nil
		}

		return transport.Invoke[uint64](ctx, m.replica.Endpoint(), id, callFreeSpace, transport.Empty{})
	})

	for _, id := range ids {
		freeBytes, hasResponded := freeBytesByID[id]
		if !hasResponded {
			return refuseUnresponsive(id)
		}

		if freeBytes < neededBytes {
			const mib = 1 << 20
			return trust.Refuse(trust.Behind,
				"%s has %d MiB of free disk space, but converting the trust lists needs %d MiB on every node; free up space",
				id, freeBytes/mib, (neededBytes+mib-1)/mib)
		}
	}

	return nil
}
