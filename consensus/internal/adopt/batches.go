package adopt

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AppendBatch appends an authority's signed batch to this province's log. It is idempotent: the same bytes give the same receipt.
// Refusals: those of statuslog.ReadBatch, Batch.CheckNew and SignedBatch.VerifyUnder, NotReady, ForeignProvince, FromFuture, and
// *state.NumberError.
func (c *Client) AppendBatch(ctx context.Context, signed []byte) (state.Receipt, error) {
	s, err := statuslog.ReadBatch(signed)
	if err != nil {
		return state.Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}
	return c.AppendSigned(ctx, s)
}

// AppendSigned is AppendBatch for a batch that the caller has already parsed.
func (c *Client) AppendSigned(ctx context.Context, s *statuslog.SignedBatch) (state.Receipt, error) {
	reply, err := c.submit(ctx, Input{Kind: KindBatch, Raws: [][]byte{s.Raw}, batch: s})
	if err != nil {
		return state.Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}
	return reply.Receipt()
}

func (a *Adopter) appendBatch(ctx context.Context, in *Input) (_ state.Reply, err error) {
	s := in.batch
	if s == nil { // forwarded by another node
		if s, err = statuslog.ReadBatch(in.Raws[0]); err != nil {
			return state.Reply{}, err
		}
	}
	if s.Operator {
		return state.Reply{}, trust.Refuse(trust.UnknownKey, "batch %d of %s claims the operator's signature: only the cluster creates such batches", s.Number, s.Authority)
	}
	verify := func(d *state.Reading) (any, error) {
		verified, err := leader.VerifyBatch(d.View, s, a.cfg.Now())
		if err != nil {
			return nil, err
		}
		return &state.AppendBatches{Now: a.cfg.Now(), Batches: [][]byte{verified.Raw()}}, nil
	}
	return a.backlog.Do(ctx, backlog.Signed(s), func(ctx context.Context) (state.Reply, error) { return a.leader.Proposer.Write(ctx, verify) })
}
