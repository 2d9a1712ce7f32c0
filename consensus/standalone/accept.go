package standalone

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Except for ImportTruncatedEvents, these methods have the same contracts and refusals as their
// counterparts in consensus.Registry. Each may also return ErrDiskFull, or NotReady once the
// national list requires a format version that this build cannot read.

// AcceptNationalLists appends national lists, given in ascending order. The first list must be the
// pinned one.
func (r *Registry) AcceptNationalLists(ctx context.Context, chain [][]byte) error {
	for _, req := range accept.SplitNationalChain(r.View(), chain) {
		if _, err := r.verifier.AcceptNationalLists(ctx, req); err != nil {
			return fmt.Errorf("accepting a national list: %w", err)
		}
	}

	return nil
}

// AcceptUpdate atomically accepts a province's head, with the trust list and the leaves that it pins.
func (r *Registry) AcceptUpdate(ctx context.Context, u registry.Update) error {
	err := accept.RetryWhileCounting(ctx, func() (state.Reply, error) {
		return r.verifier.AcceptUpdate(ctx, accept.NewUpdateRequest(u))
	})
	if err != nil {
		return fmt.Errorf("accepting an update of %s: %w", u.Province, err)
	}

	return nil
}

// StageLeaves stores leaves ahead of an update that is too large for one call. A crash may lose the
// last of them.
func (r *Registry) StageLeaves(ctx context.Context, u registry.Update) error {
	if _, err := r.verifier.StageLeaves(ctx, accept.StageLeavesRequest(accept.NewUpdateRequest(u))); err != nil {
		return fmt.Errorf("staging leaves of %s: %w", u.Province, err)
	}

	return nil
}

// AcceptProof stores a proof that a province equivocated in its current epoch.
func (r *Registry) AcceptProof(ctx context.Context, proof evidence.Proof) error {
	if _, err := r.verifier.AcceptProof(ctx, proof); err != nil {
		return fmt.Errorf("accepting a proof against %s: %w", proof.Province, err)
	}

	return nil
}

// ImportTruncatedEvents replaces the events that an upstream reports as truncated from a province's
// log: see state.ReadTx.TruncatedEvents. They can only leave a status in doubt. Events that this
// registry has truncated itself are kept. Call this method before the upstream's head is accepted,
// and with nil if the upstream reports none. It writes nothing if the set is unchanged. Refusals:
// those of state.NewTruncationReport, NotReady and UnknownProvince.
func (r *Registry) ImportTruncatedEvents(ctx context.Context, province trust.Province, events []statuslog.Entry) error {
	if err := r.importTruncatedEvents(ctx, province, events); err != nil {
		return fmt.Errorf("importing the truncated events of %s: %w", province, err)
	}

	return nil
}

func (r *Registry) importTruncatedEvents(ctx context.Context, province trust.Province, events []statuslog.Entry) error {
	report, err := state.NewTruncationReport(province, events)
	if err != nil {
		return err
	}

	unlock, err := r.verifier.LockProvince(ctx, province)
	if err != nil {
		return err
	}
	defer unlock()

	tx := r.ReadTx()
	isStored, err := report.IsStored(tx.StoreReader())
	_ = tx.Close()
	if err != nil {
		return err
	}

	if isStored {
		return nil
	}

	reply, err := r.writeEntry((*store.Batch).CommitDurably, func(b *store.Batch, index uint64) (state.Reply, error) {
		return r.machine.ApplyTruncationReport(b, index, fixedTerm, report)
	})
	if err != nil {
		return err
	}

	return reply.Err()
}
