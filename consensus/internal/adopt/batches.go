package adopt

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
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
		verified, err := a.verifyBatch(d.View, s)
		if err != nil {
			return nil, err
		}
		return &state.AppendBatches{Now: a.cfg.Now(), Batches: [][]byte{verified.Raw()}}, nil
	}
	return a.cfg.Backlog.Do(ctx, backlog.Signed(s), func(ctx context.Context) (state.Reply, error) { return a.cfg.Write(ctx, verify) })
}

// CheckBatch runs the leader's checks on a batch that the leader has signed with the operator key.
func (a *Adopter) CheckBatch(d *state.Reading, s *statuslog.SignedBatch) error {
	_, err := a.verifyBatch(d.View, s)
	return err
}

// verifyBatch checks province, times, content and signature, in this order. Apply checks what depends on the position: key span and number.
func (a *Adopter) verifyBatch(v *registry.View, s *statuslog.SignedBatch) (none statuslog.VerifiedBatch, err error) {
	own := v.Provinces[a.cfg.Own]
	switch {
	case s.Province != a.cfg.Own:
		return none, trust.Refuse(trust.ForeignProvince, "status batch of %s, this is the registry of %s", s.Province, a.cfg.Own)
	case v.National == nil:
		return none, trust.Refuse(trust.NotReady, "no national list has been adopted")
	case own == nil || own.List == nil:
		return none, trust.Refuse(trust.NotReady, "%s has not published a trust list", a.cfg.Own)
	}
	if err := s.CheckTime(a.cfg.Now(), time.Duration(v.National.Policy.Skew)*time.Second); err != nil {
		return none, err
	}
	if err := s.CheckFormat(v.National.Policy.FormatVersion); err != nil {
		return none, err
	}
	if err := s.CheckNew(); err != nil { // apply omits this check, or replicas of earlier builds would diverge
		return none, err
	}
	return s.VerifyUnder(&own.List.Evaluated().List)
}
