package standalone

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/adopt"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Except for AdoptCut, these methods have the contracts and refusals of those of consensus.Registry. Each may also return ErrFull, and
// NotReady once the national list requires a format version that this program does not read.

// AdoptNational appends national lists, given in ascending order. The first list must be the pinned one.
func (r *Registry) AdoptNational(ctx context.Context, chain [][]byte) error {
	for _, run := range adopt.SplitChain(chain) {
		if _, err := r.adopter.AdoptNational(ctx, run); err != nil {
			return fmt.Errorf("adopting a national list: %w", err)
		}
	}
	return nil
}

// AdoptUpdate atomically adopts a province's head, with the trust list and the leaves that it pins.
func (r *Registry) AdoptUpdate(ctx context.Context, u registry.Update) error {
	if _, err := r.adopter.AdoptUpdate(ctx, adopt.UpdateOf(u)); err != nil {
		return fmt.Errorf("adopting an update of %s: %w", u.Province, err)
	}
	return nil
}

// StageLeaves stores leaves ahead of an update that is too large for one call. A crash may lose the last of them.
func (r *Registry) StageLeaves(ctx context.Context, u registry.Update) error {
	if _, err := r.adopter.StageLeaves(ctx, adopt.Leaves(adopt.UpdateOf(u))); err != nil {
		return fmt.Errorf("staging leaves of %s: %w", u.Province, err)
	}
	return nil
}

// AdoptProof stores a proof that a province equivocated in its current epoch.
func (r *Registry) AdoptProof(ctx context.Context, proof evidence.Proof) error {
	if _, err := r.adopter.AdoptProof(ctx, proof); err != nil {
		return fmt.Errorf("adopting a proof against %s: %w", proof.Province, err)
	}
	return nil
}

// AdoptCut replaces the events that an upstream reports as cut from a province's log: see state.Reading.CutEvents. They can only leave
// a status in doubt. Events that this registry has cut itself stay. Call it before the upstream's head is adopted, and with nil if the
// upstream reports none. It writes nothing if the set is unchanged. Refusals: those of state.NewCutReport, NotReady and UnknownProvince.
func (r *Registry) AdoptCut(ctx context.Context, code trust.Province, events []statuslog.Entry) error {
	if err := r.adoptCut(ctx, code, events); err != nil {
		return fmt.Errorf("adopting the cut events of %s: %w", code, err)
	}
	return nil
}

func (r *Registry) adoptCut(ctx context.Context, code trust.Province, events []statuslog.Entry) error {
	report, err := state.NewCutReport(code, events)
	if err != nil {
		return err
	}
	unlock, err := r.adopter.Lock(ctx, code)
	if err != nil {
		return err
	}
	defer unlock()
	d := r.Reading()
	stored, err := report.Stored(d.Store())
	d.Close()
	if stored || err != nil {
		return err
	}
	reply, err := r.write((*store.Batch).CommitDurably, func(b *store.Batch, index uint64) (state.Reply, error) {
		return r.machine.Report(b, index, term, report)
	})
	if err != nil {
		return err
	}
	return reply.Err()
}
