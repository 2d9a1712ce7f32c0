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
// same bytes give the same receipt. Refusals: those of statuslog.ReadBatch, Batch.CheckNewDates and
// SignedBatch.VerifyUnder, NotReady, ForeignProvince, FromFuture, and *BatchNumberError.
func (r *Registry) AppendBatch(ctx context.Context, raw []byte) (Receipt, error) {
	batch, err := statuslog.ReadBatch(raw)
	if err != nil {
		return Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}

	return r.AppendParsedBatch(ctx, batch)
}

// AppendParsedBatch is AppendBatch for a batch that the caller has already parsed.
func (r *Registry) AppendParsedBatch(ctx context.Context, batch *statuslog.SignedBatch) (Receipt, error) {
	reply, err := r.submit(ctx, accept.NewBatchRequest(batch))
	if err != nil {
		return Receipt{}, fmt.Errorf("appending a batch: %w", err)
	}

	return reply.Receipt()
}

// AppendEvents has the leader sign events with the operator key and append them as the authority's
// next batch. In the authority's trust list entry, statusSigner must be "operator". An event
// without an effective time takes effect when it is signed. Retrying the call after
// ErrUnknownOutcome may log the events twice; use AppendEventsOnce to avoid that.
func (r *Registry) AppendEvents(ctx context.Context, authority string, events []statuslog.Event) (Receipt, error) {
	return r.AppendEventsOnce(ctx, authority, "", events)
}

// AppendEventsOnce is AppendEvents with an idempotency key of 1 to 64 visible ASCII characters,
// scoped to the authority. For at least a day the same key and events return the same receipt, and
// different events under the same key are rejected as KeyReused. A rejected write does not consume
// its key. The receipt identifies the caller's events within the batch.
func (r *Registry) AppendEventsOnce(
	ctx context.Context,
	authority, key string,
	events []statuslog.Event,
) (Receipt, error) {
	switch {
	case strings.ContainsFunc(key, func(c rune) bool { return c <= ' ' || c > '~' }):
		return Receipt{}, trust.Refuse(trust.Malformed, "idempotency key must contain only visible ASCII characters")
	case len(key) > MaxIdempotencyKeyBytes:
		return Receipt{}, trust.Refuse(trust.Malformed, "idempotency key is %d bytes, must be at most %d",
			len(key), MaxIdempotencyKeyBytes)
	case len(events) == 0:
		return Receipt{}, trust.Refuse(trust.Malformed, "the request must contain at least one event")
	}

	return r.submitEvents(ctx, leader.EventsRequest{Authority: authority, IdempotencyKey: key, Events: events})
}

// AppendEventsNumbered is like AppendEvents, but appends only if number, which must not be 0, is
// the authority's next batch number. Otherwise it returns a *BatchNumberError. As a result, a
// writer that based its decision on an outdated log changes nothing, and a retried call never logs
// the events twice. If the token in ctx belongs to a program, events that pass
// statement.IsCopyOfTable need no second officer.
func (r *Registry) AppendEventsNumbered(
	ctx context.Context,
	authority string,
	number uint64,
	events []statuslog.Event,
) (Receipt, error) {
	return r.submitEvents(ctx, leader.EventsRequest{Authority: authority, Events: events, Number: number})
}

// AppendEventsAcrossVersions is like AppendEventsNumbered, but also lets a program move files away from
// superseded licences. The caller must have checked each such move with statement.Relink.FollowsVersion,
// in a log that has all the authority's batches before number.
func (r *Registry) AppendEventsAcrossVersions(
	ctx context.Context,
	authority string,
	number uint64,
	events []statuslog.Event,
) (Receipt, error) {
	return r.submitEvents(ctx, leader.EventsRequest{
		Authority:      authority,
		IdempotencyKey: leader.VersionsCheckedKey,
		Events:         events,
		Number:         number,
	})
}

func (r *Registry) submitEvents(ctx context.Context, req leader.EventsRequest) (Receipt, error) {
	reply, err := r.submit(ctx, req)
	if err != nil {
		return Receipt{}, fmt.Errorf("appending %d events of %s: %w", len(req.Events), req.Authority, err)
	}

	return reply.Receipt()
}

// OpenProposal stores events until a second officer decides on them. The leader sets req.Now. The
// call is idempotent. Refusals: Malformed, TooLarge, NotReady, state.Conflict.
func (r *Registry) OpenProposal(ctx context.Context, req *state.OpenProposal) error {
	return r.write(ctx, *req)
}

// DecideProposal approves or rejects a proposal. The leader sets req.Now. The call is idempotent.
// Refusals: NotReady, state.Conflict, state.SameOfficer.
func (r *Registry) DecideProposal(ctx context.Context, req *state.DecideProposal) error {
	return r.write(ctx, *req)
}

// RecordHeartbeat records the issuer heartbeat of an authority for which the operator signs. The
// call is idempotent. Refusals: Malformed, NotReady, ForeignProvince, UnknownKey, FromFuture,
// state.Conflict.
func (r *Registry) RecordHeartbeat(ctx context.Context, heartbeat statuslog.Heartbeat) error {
	return r.write(ctx, heartbeat)
}

// RecordSignedHeartbeat is RecordHeartbeat for a heartbeat that the authority has signed.
// Additional refusals: TooLarge, BadSignature.
func (r *Registry) RecordSignedHeartbeat(ctx context.Context, envelope []byte) error {
	return r.write(ctx, accept.HeartbeatRequest{Raw: envelope})
}
