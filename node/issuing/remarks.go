package issuing

import (
	"context"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// These checks keep free text out of the log; see statement.CheckRemarks. They run before a
// request reaches the cluster, because the state machine must accept what earlier releases accept.

const warnRemarksDropped = "a reason or source status code is not one of the fixed terms, so its event was recorded without that text"

// checkRemarks refuses events that must not be published.
func checkRemarks(events []statuslog.Event) error {
	for i := range events {
		if err := statement.CheckRemarks(&events[i]); err != nil {
			return eventError(i, err)
		}
	}

	return nil
}

// checkSignedRemarks is checkRemarks for a batch whose text the node cannot change. A batch that the
// log already has passes, because its sender only asks for the receipt again.
func (h *Handler) checkSignedRemarks(ctx context.Context, batch *statuslog.SignedBatch) error {
	refusalErr := checkRemarks(batch.Events)
	if refusalErr == nil {
		return nil
	}

	tx, err := h.Registry.ReadTxAt(ctx, route.Linearizable, 0)
	if err != nil {
		return err
	}
	defer tx.Close()

	_, isLogged, err := state.BatchPosition(tx.StoreReader(), h.Province, batch.Digest)
	if err != nil || isLogged {
		return err
	}

	return refusalErr
}

// appendWithoutRemarks appends a change without the texts that must not be published, and notes
// their indexes in the change. A refusal would hold back the revocations of a program that does not
// know the terms.
func (h *Handler) appendWithoutRemarks(ctx context.Context, change *statusChange) (consensus.Receipt, error) {
	for i := range change.explicitEvents {
		if statement.CheckRemarks(&change.explicitEvents[i]) != nil {
			change.droppedRemarks = append(change.droppedRemarks, i)
		}
	}

	events, hasDropped := statement.WithoutFreeText(change.expandedEvents)
	receipt, appendErr := h.appendEvents(ctx, change, events)
	refusal, refused := trust.AsRefusal(appendErr)
	if !hasDropped || !refused || refusal.Code != trust.KeyReused {
		return receipt, appendErr
	}

	// An earlier release may have appended this very request with its texts. Under a key that is in
	// use, the cluster appends nothing, and only compares the events.
	isUsed, err := h.isIdempotencyKeyUsed(ctx, change)
	if err != nil {
		return receipt, err
	}

	if !isUsed {
		return receipt, appendErr
	}

	change.droppedRemarks = nil
	return h.appendEvents(ctx, change, change.expandedEvents)
}

func (h *Handler) isIdempotencyKeyUsed(ctx context.Context, change *statusChange) (bool, error) {
	localLog, err := h.Registry.OpenLocalLog(ctx, route.Linearizable, 0, h.Now())
	if err != nil {
		return false, err
	}
	defer localLog.Close()

	priorResult, err := state.LoadPriorResult(
		localLog.ReadTx.StoreReader(), localLog.Province, change.request.Authority, change.idempotencyKey,
	)
	return priorResult != nil, err
}
