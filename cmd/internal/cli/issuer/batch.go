package issuer

import (
	"context"
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxBatchEvents keeps a request with the longest reasons within statuslog.MaxBatchBytes.
const maxBatchEvents = 1000

// A batch holds the events of several targets, without duplicates. Duplicates arise when two
// targets are copies of the same file or show the same licence.
type batch struct {
	targets    []*target
	events     []statuslog.Event
	indexByKey map[eventKey]int // into events
}

// An eventKey may occur only once in a batch.
type eventKey struct {
	kind      statuslog.Kind
	subject   trust.Subject
	effective trust.Time
}

func eventKeyOf(e statuslog.Event) eventKey { return eventKey{e.Kind, e.Subject, e.Effective} }

// splitIntoBatches groups the targets that have events into batches, in order. The events of a
// target stay in the same batch.
func splitIntoBatches(targets []*target) (batches []*batch) {
	var currentBatch *batch
	for _, t := range withoutFailedTargets(targets) {
		if len(t.events) == 0 {
			continue
		}

		if currentBatch == nil || !currentBatch.canAdd(t) {
			currentBatch = &batch{indexByKey: map[eventKey]int{}}
			batches = append(batches, currentBatch)
		}

		currentBatch.add(t)
	}

	return batches
}

func (b *batch) canAdd(t *target) bool {
	contradicts := func(e statuslog.Event) bool {
		i, exists := b.indexByKey[eventKeyOf(e)]
		return exists && !reflect.DeepEqual(b.events[i], e)
	}

	return len(b.events)+len(t.events) <= maxBatchEvents && !slices.ContainsFunc(t.events, contradicts)
}

func (b *batch) add(t *target) {
	b.targets = append(b.targets, t)
	for _, e := range t.events {
		if _, exists := b.indexByKey[eventKeyOf(e)]; !exists {
			b.indexByKey[eventKeyOf(e)] = len(b.events)
			b.events = append(b.events, e)
		}
	}
}

// previewTargets returns the previews of each target's events. It refuses a target with an invalid
// event, for which the node would refuse the whole batch.
func (s *sender) previewTargets(ctx context.Context, targets []*target) (map[*target][]api.EventPreview, error) {
	previewsByTarget := map[*target][]api.EventPreview{}
	for _, b := range splitIntoBatches(targets) {
		previews, err := s.previewEvents(ctx, b.events)
		if err != nil {
			return nil, err
		}

		for _, t := range b.targets {
			for _, e := range t.events {
				preview := previews[b.indexByKey[eventKeyOf(e)]]
				previewsByTarget[t] = append(previewsByTarget[t], preview)
				if preview.Fault != "" {
					t.err = trust.Refuse(trust.Malformed, "%s", preview.Fault)
				}
			}
		}
	}

	return previewsByTarget, nil
}

// sendTargetEvents appends the targets' events to the log. Events that need a second officer are
// proposed separately, so that they do not delay the others.
func (s *sender) sendTargetEvents(ctx context.Context, targets []*target) error {
	// A change to a licence's status must reach the outbox even while the node is down, so it is not
	// previewed.
	needsNode := func(t *target) bool { return t.rangeDigests != nil || t.issuanceInfo.issuance != nil }
	if s.keyDir != "" && !slices.ContainsFunc(targets, needsNode) {
		if s.clusterSigns {
			return sendBatches(ctx, targets, s.pushUnsignedViaOutbox)
		}

		return sendBatches(ctx, targets, s.pushSelfSigned)
	}

	previews, err := s.previewTargets(ctx, targets)
	if err != nil {
		return err
	}

	var directTargets, proposedTargets []*target
	for _, t := range targets {
		if s.needsApproval(previews[t]) {
			proposedTargets = append(proposedTargets, t)
		} else {
			directTargets = append(directTargets, t)
		}
	}

	if err := sendBatches(ctx, directTargets, s.pushWithoutApproval); err != nil {
		return err
	}

	return sendBatches(ctx, proposedTargets, s.proposeEvents)
}

// A sendFunc sends events as one batch or proposal. If it signs them, it sets their effective times.
type sendFunc func(context.Context, []statuslog.Event) (*pushResult, error)

// sendBatches sends the targets' events in batches, and records the receipt or refusal of each
// batch on its targets.
func sendBatches(ctx context.Context, targets []*target, send sendFunc) error {
	for _, b := range splitIntoBatches(targets) {
		result, err := send(ctx, b.events)
		if err := recordRefusal(err, b.targets...); err != nil {
			return err
		}

		for _, t := range withoutFailedTargets(b.targets) {
			t.result = new(*result)
			t.result.Digests = t.rangeDigests
			t.statedEvent.Effective = b.events[b.indexByKey[eventKeyOf(t.events[0])]].Effective
		}
	}

	return nil
}
