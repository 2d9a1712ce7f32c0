package issuing

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// TooManyEvents is the code of the problem that lists the events of a request that would exceed
// statuslog.MaxHistory.
const TooManyEvents = "too-many-events"

// checkRoom is checkHistories and checkCorrections for a request. It passes a repeated request,
// which its batch's digest or its idempotency key identifies.
func (h *Handler) checkRoom(
	ctx context.Context,
	authority string,
	events []statuslog.Event,
	batch trust.Digest,
	key string,
) error {
	if !slices.ContainsFunc(events, func(e statuslog.Event) bool { return !e.Status.IsFinal() }) {
		return nil
	}

	log, err := h.Source.OwnLogAt(ctx, "", 0, h.Now())
	if err != nil {
		return err
	}
	defer log.Close()

	refusal := checkHistories(&log.Log, authority, events)
	if refusal == nil {
		refusal = checkCorrections(&log.Log, authority, events)
	}

	if refusal == nil {
		return nil
	}

	if _, found, err := state.BatchPosition(log.ReadTx.Store(), h.Province, batch); err != nil || found {
		return err
	}

	if prior, err := state.LoadPriorResult(log.ReadTx.Store(), log.Province, authority, key); err != nil || prior != nil {
		return err
	}

	return refusal
}

// checkHistories rejects the events that are neither final nor corrections and would make their
// subject's history too long. Concurrent requests may pass together. That makes only the status of
// that subject unknown, until a final event follows.
func checkHistories(log *registry.Log, authority string, events []statuslog.Event) error {
	type key struct {
		kind    statuslog.Kind
		subject trust.Subject
	}
	lengths := map[key]int{} // of the subjects with an event that is not final
	for i := range events {
		e := &events[i]
		if _, known := lengths[key{e.Kind, e.Subject}]; known || !needsRoom(*e) {
			continue
		}

		entries, err := log.Events(authority, e.Kind, e.Subject)
		if err != nil {
			return err
		}

		lengths[key{e.Kind, e.Subject}] = statuslog.HistoryLength(entries)
	}

	var refused []int
	for i := range events {
		k := key{events[i].Kind, events[i].Subject}
		if n, known := lengths[k]; n >= statuslog.MaxHistory && needsRoom(events[i]) {
			refused = append(refused, i)
		} else if known {
			lengths[k]++
		}
	}

	if refused == nil {
		return nil
	}

	p := route.NewProblem(http.StatusConflict, TooManyEvents, "A credential has too many events; nothing was appended",
		fmt.Sprintf("event %d: its subject has %d events, so only a final status is accepted",
			refused[0], statuslog.MaxHistory))
	p.Events = refused
	return p
}

// needsRoom reports whether e is refused once its subject has statuslog.MaxHistory events.
func needsRoom(e statuslog.Event) bool { return !e.Status.IsFinal() && e.Corrects == nil }

// checkCorrections rejects the events of which statuslog.Event.DropsEnd is true.
func checkCorrections(log *registry.Log, authority string, events []statuslog.Event) error {
	for i, e := range events {
		if e.Corrects == nil || e.Status != statuslog.StatusValid {
			continue
		}

		entries, err := log.Events(authority, e.Kind, e.Subject)
		if err != nil {
			return err
		}

		if e.DropsExpiry(entries) {
			return trust.Refuse(
				trust.Malformed,
				"event %d corrects an event that states an end, so it must state the right one in expires",
				i,
			)
		}
	}

	return nil
}
