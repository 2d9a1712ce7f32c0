package accept

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SignedHeartbeat asks to record an issuer heartbeat that the authority has signed.
type SignedHeartbeat struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte
}

// RecordSignedHeartbeat verifies an issuer heartbeat and proposes it.
func (a *Verifier) RecordSignedHeartbeat(ctx context.Context, q SignedHeartbeat) (state.Reply, error) {
	s, err := statuslog.ReadHeartbeat(q.Raw)
	if err != nil {
		return state.Reply{}, err
	}

	return a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) {
		own := tx.View.Provinces[a.cfg.Own]
		if own == nil || own.List == nil {
			return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", a.cfg.Own)
		}

		key, err := s.VerifyUnder(own.List.ForAuthority(s.Authority))
		return &state.RecordHeartbeat{Now: a.cfg.Now(), Heartbeat: s.Heartbeat, Key: key}, err
	})
}

// RecordHeartbeat proposes an issuer heartbeat that came with the authority's access token alone.
func (a *Verifier) RecordHeartbeat(ctx context.Context, s statuslog.Heartbeat) (state.Reply, error) {
	if err := s.Check(); err != nil {
		return state.Reply{}, err
	}

	return a.cfg.Proposer.Commit(ctx, &state.RecordHeartbeat{Now: a.cfg.Now(), Heartbeat: s})
}
