package consensus

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
)

// AcceptUpdate atomically accepts another province's head, with the trust list and the leaves that
// it pins. It is idempotent. A refusal names the failed check; Incomplete means that the list or
// leaves are missing. A head that contradicts the accepted one is rejected as Equivocation, and
// both are stored as proof. A head that this cluster signed but does not have starts a recovery,
// during which such heads are accepted like foreign ones.
func (r *Registry) AcceptUpdate(ctx context.Context, u registry.Update) error {
	err := accept.RetryWhileCounting(
		ctx,
		func() (state.Reply, error) { return r.submit(ctx, accept.NewUpdateRequest(u)) },
	)
	if err != nil {
		return fmt.Errorf("accepting an update of %s: %w", u.Province, err)
	}

	return nil
}

// StageLeaves stores leaves of a foreign log ahead of an update that is too large for one call. u
// contains that update's head, the pinned list and some of the leaves. Head and list are checked as
// in AcceptUpdate, so staging requires the province's keys. Leaves that fail under the pinned list
// are verified again if the accepted head pins a different list.
//
// Staged leaves have no effect. They survive restarts and elections until an accepted head either
// pins them or pins a different log. Leaves that are already staged are skipped if equal, and
// rejected as RootMismatch otherwise. A call without leaves drops all staged ones.
//
// Leaves of the local province's MissingLog need neither head nor list. They join the log as soon
// as they reach the pinned root.
func (r *Registry) StageLeaves(ctx context.Context, u registry.Update) error {
	if _, err := r.submit(ctx, accept.StageLeavesRequest(accept.NewUpdateRequest(u))); err != nil {
		return fmt.Errorf("staging leaves of %s: %w", u.Province, err)
	}

	return nil
}

// AcceptProof stores a proof that another province equivocated in its current epoch. No further
// head of that epoch is accepted. Only the first proof of an epoch is stored; later ones are
// ignored. Refusals: those of evidence.Proof.Verify, Malformed (not about a province),
// ForeignProvince (this cluster signs its heads), WrongEpoch, Incomplete (no head of the province
// is stored).
func (r *Registry) AcceptProof(ctx context.Context, proof evidence.Proof) error {
	if _, err := r.submit(ctx, proof); err != nil {
		return fmt.Errorf("accepting a proof against %s: %w", proof.Province, err)
	}

	return nil
}
