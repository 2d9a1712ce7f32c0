package accept

import (
	"context"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AppendBatch waits for room in the backlog, verifies a batch and proposes it.
func (v *Verifier) AppendBatch(ctx context.Context, req BatchRequest) (_ state.Reply, err error) {
	batch := req.parsedBatch
	if batch == nil { // forwarded by another node
		if batch, err = statuslog.ReadBatch(req.Raw); err != nil {
			return state.Reply{}, err
		}
	}

	if batch.Operator {
		return state.Reply{}, trust.Refuse(trust.UnknownKey,
			"batch %d of %s claims to be signed by the operator, but only the cluster may create such batches",
			batch.Number, batch.Authority)
	}

	verify := func(tx *state.ReadTx) (any, error) {
		verifiedBatch, err := leader.VerifyBatch(tx.View, batch, v.cfg.Now())
		if err != nil {
			return nil, err
		}

		return &state.AppendBatches{
			Now:        v.cfg.Now(),
			Batches:    [][]byte{verifiedBatch.Raw()},
			Submitters: []state.Submitter{req.Submitter},
		}, nil
	}

	return v.cfg.BacklogLimiter.Do(ctx, backlog.NewSignedWrite(batch), func(ctx context.Context) (state.Reply, error) {
		return v.cfg.Proposer.VerifyAndCommit(ctx, verify)
	})
}
