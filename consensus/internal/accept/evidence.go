package accept

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// AcceptProof verifies a proof of equivocation and proposes it, unless a proof is already stored.
func (v *Verifier) AcceptProof(ctx context.Context, proof evidence.Proof) (state.Reply, error) {
	return v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
		entry, province, err := tx.View.Member(proof.Province)
		if err != nil {
			return nil, err
		}

		if err := checkProof(tx.View.National, entry, province, &proof); err != nil {
			return nil, err
		}

		if province.Equivocation != nil {
			return nil, nil // one proof is enough
		}

		return state.NewRecordProof(v.cfg.Now(), state.VerificationBasisOf(tx.View), &proof), nil
	})
}

func checkProof(
	nationalList *national.Document,
	entry *national.Province,
	province *registry.Province,
	proof *evidence.Proof,
) error {
	switch {
	case province.IsLocal:
		return trust.Refuse(trust.ForeignProvince,
			"the heads of %s are signed by this cluster and cannot be accepted from elsewhere", entry.Code)
	case province.Head == nil:
		return trust.Refuse(trust.Incomplete, "no head of %s is stored", entry.Code)
	}

	if _, err := proof.Verify(nationalList); err != nil {
		return err
	}

	firstHead, err := head.Read(proof.A)
	if err != nil {
		return err
	}

	if firstHead.Epoch != entry.Epoch {
		return trust.Refuse(trust.WrongEpoch, "the heads belong to epoch %d of %s, but the current epoch is %d",
			firstHead.Epoch, entry.Code, entry.Epoch)
	}

	return nil
}
