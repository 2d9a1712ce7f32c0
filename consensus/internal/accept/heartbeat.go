package accept

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// HeartbeatRequest asks to record an issuer heartbeat that the authority has signed.
type HeartbeatRequest struct {
	_   struct{} `cbor:",toarray"`
	Raw []byte
}

// RecordSignedHeartbeat verifies an issuer heartbeat and proposes it.
func (v *Verifier) RecordSignedHeartbeat(ctx context.Context, req HeartbeatRequest) (state.Reply, error) {
	heartbeat, err := statuslog.ReadHeartbeat(req.Raw)
	if err != nil {
		return state.Reply{}, err
	}

	return v.cfg.Proposer.VerifyAndCommit(ctx, func(tx *state.ReadTx) (any, error) {
		local := tx.View.Provinces[v.cfg.LocalProvince]
		if local == nil || local.List == nil {
			return nil, trust.Refuse(trust.NotReady, "%s has not published a trust list", v.cfg.LocalProvince)
		}

		keyID, err := heartbeat.VerifyUnder(local.List.ForAuthority(heartbeat.Authority))
		return &state.RecordHeartbeat{Now: v.cfg.Now(), Heartbeat: heartbeat.Heartbeat, KeyID: keyID}, err
	})
}

// RecordHeartbeat proposes an issuer heartbeat that is authenticated only by the authority's access
// token.
func (v *Verifier) RecordHeartbeat(ctx context.Context, heartbeat statuslog.Heartbeat) (state.Reply, error) {
	if err := heartbeat.Check(); err != nil {
		return state.Reply{}, err
	}

	return v.cfg.Proposer.Commit(ctx, &state.RecordHeartbeat{Now: v.cfg.Now(), Heartbeat: heartbeat})
}
