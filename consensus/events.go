package consensus

import (
	"context"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AppendBatch appends an authority's signed batch to this province's log. It is idempotent: the
// same bytes give the same receipt. Refusals: those of statuslog.ReadBatch, Batch.CheckNew and
// SignedBatch.VerifyUnder, NotReady, ForeignProvince, FromFuture, and *NumberError.
func (r *Registry) AppendBatch(ctx context.Context, signed []byte) (Receipt, error) {
	s, err := statuslog.ReadBatch(signed)
	if err != nil {
		return Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}

	return r.AppendSigned(ctx, s)
}

// AppendSigned is AppendBatch for a batch that the caller has already parsed.
func (r *Registry) AppendSigned(ctx context.Context, s *statuslog.SignedBatch) (Receipt, error) {
	reply, err := r.submit(ctx, accept.BatchOf(s))
	if err != nil {
		return Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}

	return reply.Receipt()
}

// AppendEvents has the leader sign events with the operator key and append them as the authority's
// next batch. The authority's trust list entry must have statusSigner operator. An event without an
// effective time takes effect when it is signed. Repeating the call after ErrUnknownOutcome may log
// the events twice; use AppendOnce for that.
func (r *Registry) AppendEvents(ctx context.Context, authority string, events []statuslog.Event) (Receipt, error) {
	return r.AppendOnce(ctx, authority, "", events)
}

// AppendOnce is AppendEvents with an idempotency key of 1 to 64 visible ASCII characters, scoped to
// the authority. For at least a day the same key and events return the same receipt, and other
// events are rejected as KeyReused. A rejected write does not consume its key. The receipt
// identifies the caller's events within the batch.
func (r *Registry) AppendOnce(ctx context.Context, authority, key string, events []statuslog.Event) (Receipt, error) {
	switch {
	case strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' }):
		return Receipt{}, trust.Refuse(trust.Malformed, "idempotency key: want only visible ASCII characters")
	case len(key) > MaxKeyBytes:
		return Receipt{}, trust.Refuse(trust.Malformed, "idempotency key: %d bytes, want at most %d",
			len(key), MaxKeyBytes)
	case len(events) == 0:
		return Receipt{}, trust.Refuse(trust.Malformed, "no events")
	}

	reply, err := r.submit(ctx, leader.Events{Authority: authority, Key: key, Events: events})
	if err != nil {
		return Receipt{}, fmt.Errorf("appending %d events of %s: %w", len(events), authority, err)
	}

	return reply.Receipt()
}

// AppendAs is AppendEvents on the condition that number, which is not 0, is the authority's next
// batch number. Otherwise it returns a *NumberError. So a writer that decided on an older log
// changes nothing, and a repeated call never logs the events twice.
func (r *Registry) AppendAs(
	ctx context.Context,
	authority string,
	number uint64,
	events []statuslog.Event,
) (Receipt, error) {
	reply, err := r.submit(ctx, leader.Events{Authority: authority, Events: events, Number: number})
	if err != nil {
		return Receipt{}, fmt.Errorf("appending %d events of %s: %w", len(events), authority, err)
	}

	return reply.Receipt()
}

// OpenProposal stores events until a second officer decides on them. The leader sets q.Now. The
// call is idempotent. Refusals: Malformed, TooLarge, NotReady, state.Conflict.
func (r *Registry) OpenProposal(ctx context.Context, q *state.OpenProposal) error {
	return r.write(ctx, *q)
}

// DecideProposal approves or rejects a proposal. The leader sets q.Now. The call is idempotent.
// Refusals: NotReady, state.Conflict, state.SameOfficer.
func (r *Registry) DecideProposal(ctx context.Context, q *state.DecideProposal) error {
	return r.write(ctx, *q)
}

// RecordHeartbeat records the issuer heartbeat of an authority for which the operator signs. The
// call is idempotent. Refusals: Malformed, NotReady, ForeignProvince, UnknownKey, FromFuture,
// state.Conflict.
func (r *Registry) RecordHeartbeat(ctx context.Context, s statuslog.Heartbeat) error {
	return r.write(ctx, s)
}

// RecordSignedHeartbeat is RecordHeartbeat for a heartbeat that the authority has signed. Further
// refusals: TooLarge, BadSignature.
func (r *Registry) RecordSignedHeartbeat(ctx context.Context, envelope []byte) error {
	return r.write(ctx, accept.SignedHeartbeat{Raw: envelope})
}
