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
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// CodeTooManyEvents is the code of the problem that lists the events of a request that would exceed
// statuslog.MaxHistory.
const CodeTooManyEvents = "too-many-events"

// checkAppendable applies checkHistoryLengths and checkCorrections to a request. A repeated request
// always passes; it is recognised by its batch digest or its idempotency key.
func (h *Handler) checkAppendable(
	ctx context.Context,
	authority string,
	events []statuslog.Event,
	batchDigest trust.Digest,
	idempotencyKey string,
) error {
	if !slices.ContainsFunc(events, func(e statuslog.Event) bool { return !e.Status.IsFinal() }) {
		return nil
	}

	localLog, err := h.Registry.OpenLocalLog(ctx, "", 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	refusalErr := checkHistoryLengths(&localLog.Log, authority, events)
	if refusalErr == nil {
		refusalErr = checkCorrections(&localLog.Log, authority, events)
	}

	if refusalErr == nil {
		return nil
	}

	_, isLogged, err := state.BatchPosition(localLog.ReadTx.StoreReader(), h.Province, batchDigest)
	if err != nil {
		return err
	}

	if isLogged {
		return nil
	}

	priorResult, err := state.LoadPriorResult(
		localLog.ReadTx.StoreReader(), localLog.Province, authority, idempotencyKey,
	)
	if err != nil {
		return err
	}

	if priorResult != nil {
		return nil
	}

	return refusalErr
}

// checkHistoryLengths rejects the events that are neither final nor corrections and would make
// their subject's history too long. Concurrent requests may pass together. That makes only the
// status of that subject unknown, until a final event follows.
func checkHistoryLengths(log *registry.Log, authority string, events []statuslog.Event) error {
	type historyKey struct {
		kind    statuslog.Kind
		subject trust.Subject
	}
	historyLengths := map[historyKey]int{} // of the subjects with an event that is not final
	var refusedIndexes []int
	for i := range events {
		e := &events[i]
		if _, isTracked := historyLengths[historyKey{e.Kind, e.Subject}]; isTracked || !isSubjectToHistoryLimit(*e) {
			continue
		}

		entries, err := log.Events(authority, e.Kind, e.Subject)
		if err != nil {
			return err
		}

		historyLengths[historyKey{e.Kind, e.Subject}] = statuslog.HistoryLength(entries)
		if wastesHistory(e, entries) {
			refusedIndexes = append(refusedIndexes, i)
		}
	}

	if refusedIndexes != nil {
		return newTooManyEventsProblem(refusedIndexes, fmt.Sprintf(
			"event %d: the licence is listed already, and more repetitions would leave no room for a suspension",
			refusedIndexes[0]))
	}

	for i := range events {
		k := historyKey{events[i].Kind, events[i].Subject}
		if n, isTracked := historyLengths[k]; n >= statuslog.MaxHistory && isSubjectToHistoryLimit(events[i]) {
			refusedIndexes = append(refusedIndexes, i)
		} else if isTracked {
			historyLengths[k]++
		}
	}

	if refusedIndexes == nil {
		return nil
	}

	return newTooManyEventsProblem(refusedIndexes, fmt.Sprintf(
		"event %d: the subject already has %d events, so only a final status is accepted",
		refusedIndexes[0], statuslog.MaxHistory))
}

// wastesHistory reports whether e repeats a listing in a history that is half full. A program that lists
// its licences every night would otherwise fill their histories in two months.
func wastesHistory(e *statuslog.Event, entries []statuslog.Entry) bool {
	if !statement.IsListing(e) || statuslog.HistoryLength(entries) < statuslog.MaxHistory/2 {
		return false
	}

	last := &entries[len(entries)-1]
	return !last.Void && statement.IsListing(&last.Event) && last.Expires == e.Expires
}

func newTooManyEventsProblem(refusedIndexes []int, detail string) error {
	p := route.NewProblem(
		http.StatusConflict,
		CodeTooManyEvents,
		"A credential has too many events; nothing was appended",
		detail,
	)
	p.Events = refusedIndexes
	return p
}

// isSubjectToHistoryLimit reports whether e is refused once its subject has statuslog.MaxHistory
// events.
func isSubjectToHistoryLimit(e statuslog.Event) bool { return !e.Status.IsFinal() && e.Corrects == nil }

// checkCorrections rejects the events for which statuslog.Event.DropsExpiry is true.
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
			return trust.Refuse(trust.Malformed,
				"event %d corrects an event that has an expiry date, so it must state the correct date in expires", i)
		}
	}

	return nil
}
