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

// A batch has the events of several targets, each once. Two targets may be copies of one file, or
// show one licence.
type batch struct {
	targets []*target
	events  []statuslog.Event
	index   map[eventKey]int // in events
}

// An eventKey may occur only once in a batch.
type eventKey struct {
	kind      statuslog.Kind
	subject   trust.Subject
	effective trust.Time
}

func keyOf(e statuslog.Event) eventKey { return eventKey{e.Kind, e.Subject, e.Effective} }

// batchesOf packs the targets that have events, in order. The events of one stay together.
func batchesOf(targets []*target) (all []*batch) {
	var last *batch
	for _, t := range withoutErrors(targets) {
		if len(t.events) == 0 {
			continue
		}

		if last == nil || !last.fits(t) {
			last = &batch{index: map[eventKey]int{}}
			all = append(all, last)
		}

		last.add(t)
	}

	return all
}

func (b *batch) fits(t *target) bool {
	contradicts := func(e statuslog.Event) bool {
		i, taken := b.index[keyOf(e)]
		return taken && !reflect.DeepEqual(b.events[i], e)
	}

	return len(b.events)+len(t.events) <= maxBatchEvents && !slices.ContainsFunc(t.events, contradicts)
}

func (b *batch) add(t *target) {
	b.targets = append(b.targets, t)
	for _, e := range t.events {
		if _, taken := b.index[keyOf(e)]; !taken {
			b.index[keyOf(e)] = len(b.events)
			b.events = append(b.events, e)
		}
	}
}

// previewAll returns the previews of each target's events. It refuses a target with a faulty event,
// for which the node would refuse the whole batch.
func (s *sender) previewAll(ctx context.Context, targets []*target) (map[*target][]api.EventPreview, error) {
	byTarget := map[*target][]api.EventPreview{}
	for _, b := range batchesOf(targets) {
		previews, err := s.preview(ctx, b.events)
		if err != nil {
			return nil, err
		}

		for _, t := range b.targets {
			for _, e := range t.events {
				preview := previews[b.index[keyOf(e)]]
				byTarget[t] = append(byTarget[t], preview)
				if preview.Fault != "" {
					t.err = trust.Refuse(trust.Malformed, "%s", preview.Fault)
				}
			}
		}
	}

	return byTarget, nil
}

// sendAll appends the events of the targets. It proposes those that need a second officer, so that
// the others do not wait with them.
func (s *sender) sendAll(ctx context.Context, targets []*target) error {
	// A licence's change must reach the outbox while the node is down, so it has no preview.
	hasFiles := slices.ContainsFunc(targets, func(t *target) bool { return t.digests != nil })
	if s.dir != "" && !hasFiles {
		if s.operator {
			return sendBatches(ctx, targets, s.pushUnsigned)
		}

		return sendBatches(ctx, targets, s.pushSigned)
	}

	previews, err := s.previewAll(ctx, targets)
	if err != nil {
		return err
	}

	var direct, proposed []*target
	for _, t := range targets {
		if s.needsApproval(previews[t]) {
			proposed = append(proposed, t)
		} else {
			direct = append(direct, t)
		}
	}

	if err := sendBatches(ctx, direct, s.pushDirectly); err != nil {
		return err
	}

	return sendBatches(ctx, proposed, s.propose)
}

// A sendFunc sends events as one batch or proposal. If it signs them, it sets their effective times.
type sendFunc func(context.Context, []statuslog.Event) (*pushedOutput, error)

// sendBatches gives each target with events the receipt or the refusal of its batch.
func sendBatches(ctx context.Context, targets []*target, send sendFunc) error {
	for _, b := range batchesOf(targets) {
		out, err := send(ctx, b.events)
		if err := blame(err, b.targets...); err != nil {
			return err
		}

		for _, t := range withoutErrors(b.targets) {
			t.out = new(*out)
			t.out.Digests = t.digests
			t.stated.Effective = b.events[b.index[keyOf(t.events[0])]].Effective
		}
	}

	return nil
}
