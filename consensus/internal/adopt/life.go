package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SignedLife asks to record a sign of life that the authority has signed.
type SignedLife struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte
}

// RecordSignedLife verifies a sign of life and proposes it.
func (a *Adopter) RecordSignedLife(ctx context.Context, q SignedLife) (state.Reply, error) {
	s, err := statuslog.ReadLife(q.Raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
		own := d.View.Provinces[a.cfg.Own]
		if own == nil || own.List == nil {
			return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", a.cfg.Own)
		}
		key, err := s.VerifyUnder(own.List.Part(s.Authority))
		return &state.RecordLife{Now: a.cfg.Now(), Sign: s.SignOfLife, Key: key}, err
	})
}

// RecordLife proposes a sign of life that came with the authority's access token alone.
func (a *Adopter) RecordLife(ctx context.Context, s statuslog.SignOfLife) (state.Reply, error) {
	if err := s.Check(); err != nil {
		return state.Reply{}, err
	}
	return a.cfg.Proposer.Commit(ctx, &state.RecordLife{Now: a.cfg.Now(), Sign: s})
}
