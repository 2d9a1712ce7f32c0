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
func (a *Verifier) AppendBatch(ctx context.Context, q Batch) (_ state.Reply, err error) {
	s := q.parsed
	if s == nil { // forwarded by another node
		if s, err = statuslog.ReadBatch(q.Raw); err != nil {
			return state.Reply{}, err
		}
	}

	if s.Operator {
		return state.Reply{}, trust.Refuse(
			trust.UnknownKey,
			"batch %d of %s claims the operator's signature: only the cluster creates such batches",
			s.Number, s.Authority,
		)
	}

	verify := func(tx *state.ReadTx) (any, error) {
		verified, err := leader.VerifyBatch(tx.View, s, a.cfg.Now())
		if err != nil {
			return nil, err
		}

		return &state.AppendBatches{Now: a.cfg.Now(), Batches: [][]byte{verified.Raw()}}, nil
	}

	return a.cfg.Backlog.Do(ctx, backlog.Signed(s), func(ctx context.Context) (state.Reply, error) {
		return a.cfg.Proposer.Write(ctx, verify)
	})
}
