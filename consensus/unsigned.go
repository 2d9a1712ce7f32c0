package consensus

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
)

// ClaimTTLKey stores a short-lived value, unless its key has expired or already has a different
// value. The call is idempotent. It needs no access token, because it is triggered by queries from
// other provinces. Refusals: Malformed, NotReady, state.Conflict.
func (r *Registry) ClaimTTLKey(ctx context.Context, key state.TTLKey, value []byte) error {
	return r.write(ctx, state.ClaimTTLKey{Key: key, Value: value})
}

// IncrementCounters adds one to each counter. A change of leader can make it count twice. Refusals:
// Malformed, NotReady.
func (r *Registry) IncrementCounters(ctx context.Context, keys []state.TTLKey) error {
	return r.write(ctx, state.IncrementCounters{Keys: keys})
}

// PutObjection stores or deletes an objection. The call is idempotent. It needs no access token,
// because it is triggered by queries from other provinces. Refusals: Malformed, NotReady,
// state.Conflict, state.QuotaUsed.
func (r *Registry) PutObjection(ctx context.Context, req *state.PutObjection) error {
	return r.write(ctx, *req)
}

// PutSettings stores province settings and removals. The call is idempotent. The caller must have
// verified them. Refusal: Malformed.
func (r *Registry) PutSettings(ctx context.Context, req state.PutSettings) error {
	return r.write(ctx, req)
}
