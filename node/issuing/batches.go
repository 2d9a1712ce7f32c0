package issuing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

var errUnsupportedMediaType = route.UnsupportedMediaType("Unsupported media type")

// StatusLog appends status batches. A receipt means that the batch is durable in the cluster.
type StatusLog interface {
	AppendParsedBatch(ctx context.Context, batch *statuslog.SignedBatch) (consensus.Receipt, error)
	// AppendEventsOnce takes an idempotency key, which is optional.
	AppendEventsOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error)
	AppendEventsNumbered(
		ctx context.Context,
		authority string,
		number uint64,
		events []statuslog.Event,
	) (consensus.Receipt, error)
	AppendEventsAcrossVersions(
		ctx context.Context,
		authority string,
		number uint64,
		events []statuslog.Event,
	) (consensus.Receipt, error)
}

// PublicationWaiter reports when a status batch would survive the loss of the whole cluster.
type PublicationWaiter interface {
	// AwaitPublished waits until another province confirms a head that pins the batch. Any error
	// means that none has confirmed it yet.
	AwaitPublished(ctx context.Context, receipt consensus.Receipt) error
}

func (h *Handler) handlePushBatch(c *route.Call) error {
	shouldWait := c.R.URL.RawQuery != ""
	if shouldWait && c.R.URL.Query().Encode() != "wait=published" {
		return trust.Refuse(trust.Malformed, "the only URL query allowed is wait=published")
	}

	receipt, change, err := h.appendBatch(c)
	if err != nil {
		return err
	}

	resp := h.signReceipt(c.Log, receipt)
	resp.Warnings = change.warnings
	resp.RemarksDropped = change.droppedRemarks
	if resp.RemarksDropped != nil {
		c.Log.Warn("recorded events without their remarks, which were not fixed terms",
			"authority", receipt.Authority, "position", receipt.Position, "events", len(resp.RemarksDropped))
		resp.Warnings = append(resp.Warnings, translateWarnings(c, []string{warnRemarksDropped})...)
	}

	if resp.Overruled, err = h.findOverruledEvents(c.R.Context(), receipt, change.explicitEvents); err != nil {
		// Not wrapped: the client must see an unknown outcome, never a rejection.
		return fmt.Errorf("looking up the effect of the batch at position %d: %v", receipt.Position, err)
	}

	if len(change.explicitEvents) == 1 {
		var requestEvent api.Event // stays zero for a signed batch, which has only subjects
		if change.request != nil {
			requestEvent = change.request.Events[0]
		}

		resp.State = h.resultingStatus(c, receipt.RaftIndex, change.explicitEvents[0], requestEvent)
	}

	if shouldWait {
		if err := h.awaitPublished(c.R.Context(), receipt); err != nil {
			c.Log.Info("a batch is durable but no other province has confirmed it",
				"position", receipt.Position, "error", err)
			return notPublishedError(resp)
		}
	}

	return c.WriteJSON(resp)
}

// findOverruledEvents returns the indexes of the appended events that tried to replace a final
// status with one that is not final. It ignores later batches, so a repeated request gets the same
// result.
func (h *Handler) findOverruledEvents(
	ctx context.Context,
	receipt consensus.Receipt,
	events []statuslog.Event,
) (indexes []int, err error) {
	isReversible := func(e statuslog.Event) bool {
		hasReversibleKind := e.Kind == statuslog.KindCredential || e.Kind == statuslog.KindFile ||
			e.Kind == statuslog.KindSeal
		return hasReversibleKind && !e.Status.IsFinal()
	}
	if !slices.ContainsFunc(events, isReversible) {
		return nil, nil
	}

	localLog, err := h.Registry.OpenLocalLog(ctx, "", receipt.RaftIndex, h.Now())
	if err != nil {
		return nil, err
	}
	defer localLog.Close()

	for i, event := range events {
		if !isReversible(event) {
			continue
		}

		entries, err := localLog.Events(receipt.Authority, event.Kind, event.Subject)
		if err != nil {
			return nil, err
		}

		end := sort.Search(len(entries), func(n int) bool { return entries[n].Ref.Position > receipt.Position })
		if statuslog.Fold(entries[:end], cmp.Or(event.Effective, receipt.RecordedAt)).IsFinal {
			indexes = append(indexes, i)
		}
	}

	return indexes, nil
}

// awaitPublished gives up after publishTimeout or at shutdown, so that the client gets a response
// instead of a broken connection.
func (h *Handler) awaitPublished(ctx context.Context, receipt consensus.Receipt) error {
	if h.cfg.PublicationWaiter == nil {
		return errors.New("this node has no federation")
	}

	ctx, cancel := context.WithTimeout(ctx, h.publishTimeout)
	defer cancel()
	defer context.AfterFunc(h.ShutdownCtx, cancel)()

	return h.cfg.PublicationWaiter.AwaitPublished(ctx, receipt)
}

// notPublishedError is the error for a durable batch that no other province has confirmed. It
// includes the receipt, so that the client does not resend the batch under a different number.
func notPublishedError(receipt api.Receipt) error {
	p := route.NewProblem(http.StatusGatewayTimeout, "not-published",
		"The batch is durable in the cluster, but no other province confirmed it in time",
		fmt.Sprintf("the batch is at position %d; send it again to keep waiting", receipt.Position))
	p.Receipt = &receipt
	return p
}

// signReceipt returns the signed receipt. A failure to sign is only logged: the batch is durable,
// and the client must be told so.
func (h *Handler) signReceipt(log *slog.Logger, r consensus.Receipt) api.Receipt {
	statement := receipt.Batch{
		Province:  h.Province,
		Authority: r.Authority,
		Number:    r.Number,
		Digest:    r.Digest,
		Position:  r.Position,
		Recorded:  r.RecordedAt,
	}
	var envelope []byte
	var err error
	if n := h.Registry.View().National; n != nil {
		envelope, err = statement.Sign(&n.List, h.HeadKeys)
	}

	// A node without a listed key cannot sign heads either, and that has its own alarm.
	if err != nil && err != receipt.ErrNoHeadKey {
		log.Warn("cannot sign the receipt of a batch", "position", r.Position, "error", err)
	}

	return api.Receipt{
		Province:  h.Province,
		Authority: r.Authority,
		Number:    r.Number,
		Position:  r.Position,
		Recorded:  r.RecordedAt,
		Index:     r.RaftIndex,
		Digest:    r.Digest,
		First:     r.FirstEvent,
		Count:     r.EventCount,
		Envelope:  string(envelope),
	}
}

func (h *Handler) appendBatch(c *route.Call) (noReceipt consensus.Receipt, _ *statusChange, err error) {
	body, err := c.ReadBody(h.TokenBodyQuota, statuslog.MaxBatchBytes)
	if err != nil {
		return noReceipt, nil, err
	}

	ctx, cancel := c.ProposalContext()
	defer cancel()

	idempotencyKey, err := route.IdempotencyKey(c.R)
	if err != nil {
		return noReceipt, nil, err
	}

	switch c.MediaType() {
	case api.BatchMediaType:
		batch, err := statuslog.ReadBatch(body)
		if err != nil {
			return noReceipt, nil, err
		}

		if batch.Authority != c.Principal.Authority {
			return noReceipt, nil, route.ErrWrongAuthority
		}

		c.Audit.NoteEvents(batch.Events)
		if err := h.checkSignedRemarks(ctx, batch); err != nil {
			return noReceipt, nil, err
		}

		if err := h.checkAppendable(ctx, batch.Authority, batch.Events, batch.Digest, ""); err != nil {
			return noReceipt, nil, err
		}

		receipt, err := h.cfg.StatusLog.AppendParsedBatch(ctx, batch)
		return receipt, &statusChange{explicitEvents: batch.Events}, err
	case route.JSONMediaType:
		req, err := parseEventsRequest(c, body)
		if err != nil {
			return noReceipt, nil, err
		}

		change, err := h.prepareDirectChange(c, req, idempotencyKey)
		if err != nil {
			return noReceipt, nil, err
		}

		err = h.checkAppendable(
			ctx,
			c.Principal.Authority,
			change.expandedEvents,
			trust.Digest{},
			change.idempotencyKey,
		)
		if err != nil {
			return noReceipt, nil, err
		}

		receipt, err := h.appendWithoutRemarks(ctx, change)
		return receipt, change, err
	}

	return noReceipt, nil, errUnsupportedMediaType
}

// appendEvents has the cluster sign and append the events of a change.
func (h *Handler) appendEvents(
	ctx context.Context,
	change *statusChange,
	events []statuslog.Event,
) (consensus.Receipt, error) {
	switch req := change.request; {
	case req.Number == 0:
		return h.cfg.StatusLog.AppendEventsOnce(ctx, req.Authority, change.idempotencyKey, events)
	case change.followsVersions:
		return h.cfg.StatusLog.AppendEventsAcrossVersions(ctx, req.Authority, req.Number, events)
	default:
		return h.cfg.StatusLog.AppendEventsNumbered(ctx, req.Authority, req.Number, events)
	}
}

// publishTimeout limits the wait for another province to confirm a write. Together with the time
// for reading and proposing, it fits within route.WriteTimeout.
const publishTimeout = 8 * time.Second
