// Package restate keeps the subjects of one licence in agreement.
//
// A licence has a subject under each subject key. The reader of an identifier merges their histories,
// but the reader of a linked file sees only the subject that the link names, and a final status is
// corrected or settled only under its own subject. So a writer repeats a status under every subject
// that has events. See "Several keys" in docs/formats/writers.md.
//
// A history is one authority's counting and void events about one licence, under all its subjects and
// in log order. Nearly every history has a single subject, and then this package changes nothing.
package restate

import (
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// SplitBySubject returns the entries of each subject, ordered by the subjects' first entries.
func SplitBySubject(history []statuslog.Entry) (parts [][]statuslog.Entry) {
	for _, e := range history {
		i := slices.IndexFunc(parts, func(part []statuslog.Entry) bool { return part[0].Subject == e.Subject })
		if i < 0 {
			i = len(parts)
			parts = append(parts, nil)
		}

		parts[i] = append(parts[i], e)
	}

	return parts
}

// Resolve returns the subject to which a new file must be linked, and the state of the licence. The
// subject is subjectInUse, unless the file would escape an adverse status there. The state counts as
// final only if it is final under every subject, because until then a writer must state it again.
func Resolve(subjectInUse trust.Subject, history []statuslog.Entry) (trust.Subject, statuslog.State) {
	state := statuslog.Fold(history, math.MaxInt64)
	isAdverse := state.Entry != nil && state.Status != statuslog.StatusValid
	subject := subjectInUse
	for _, part := range SplitBySubject(history) {
		partState := statuslog.Fold(part, math.MaxInt64)
		state.IsFinal = state.IsFinal && partState.IsFinal
		missesStatus := isAdverse && !partState.IsFinal && partState.Status != state.Status
		if part[0].Subject == subjectInUse && missesStatus {
			subject = state.Entry.Subject
		}
	}

	return subject, state
}

// CorrectedSubject returns the subject of the entry that e corrects, or else the subject of e. After a
// new epoch, a void entry may share its position with one that counts, which then takes precedence.
func CorrectedSubject(e statuslog.Event, history []statuslog.Entry) trust.Subject {
	subject := e.Subject
	for _, entry := range history {
		if e.Corrects == nil || entry.Ref != *e.Corrects {
			continue
		}

		subject = entry.Subject
		if !entry.Void {
			break
		}
	}

	return subject
}

// AppendCopies appends to events, which form one batch, the copies that the licence's other subjects
// need. It ignores events about anything else.
func AppendCopies(events []statuslog.Event, history []statuslog.Entry) []statuslog.Event {
	parts := SplitBySubject(history)
	if len(parts) < 2 {
		return events
	}

	type eventKey struct {
		subject     trust.Subject
		effectiveAt trust.Time
	}
	isInBatch := map[eventKey]bool{} // rule B4 allows one event for each key
	var originals []statuslog.Event
	for _, e := range events {
		hasSubject := func(part []statuslog.Entry) bool { return part[0].Subject == e.Subject }
		if e.Kind == statuslog.KindCredential && slices.ContainsFunc(parts, hasSubject) {
			originals = append(originals, e)
			isInBatch[eventKey{e.Subject, e.Effective}] = true
		}
	}

	for _, original := range originals {
		for _, part := range parts {
			e := original
			e.Subject = part[0].Subject
			e.Corrects = findCopy(original.Corrects, history, part)
			if original.Corrects != nil && e.Corrects == nil && e.Status != statuslog.StatusValid {
				e.Corrects = findValidEntryIfFull(part)
			}

			key := eventKey{e.Subject, e.Effective}
			if !isInBatch[key] && isNeeded(e, part) {
				events = append(events, e)
				isInBatch[key] = true
			}
		}
	}

	return events
}

// findCopy returns the uncorrected entry of part that was written as a copy of the entry at ref, or
// nil. One correction reverses both. ref may be nil.
func findCopy(ref *statuslog.EventRef, history, part []statuslog.Entry) *statuslog.EventRef {
	i := slices.IndexFunc(history, func(e statuslog.Entry) bool { return ref != nil && e.Ref == *ref && !e.Void })
	if i < 0 {
		return nil
	}

	for _, e := range statuslog.UncorrectedEntries(part, math.MaxInt64) {
		saysTheSame := e.Status == history[i].Status && e.Effective == history[i].Effective
		if saysTheSame && e.Ref.Position == ref.Position && !e.Void {
			return &e.Ref
		}
	}

	return nil
}

// findValidEntryIfFull returns the deciding entry of a valid subject that has no room, and otherwise nil.
// Only a correction can still suspend such a subject.
func findValidEntryIfFull(part []statuslog.Entry) *statuslog.EventRef {
	state := statuslog.Fold(part, math.MaxInt64)
	if state.Status != statuslog.StatusValid || statuslog.HistoryLength(part) != statuslog.MaxHistory {
		return nil
	}

	return &state.Entry.Ref
}

// isNeeded reports whether the subject with the entries part needs e, and has room for it.
func isNeeded(e statuslog.Event, part []statuslog.Entry) bool {
	state := statuslog.Fold(part, math.MaxInt64)
	freeSlots := statuslog.MaxHistory - statuslog.HistoryLength(part)
	switch {
	case e.Corrects != nil:
		return true
	case state.IsFinal:
		return false
	case e.Status != statuslog.StatusValid:
		return e.Status.IsFinal() || freeSlots > 0
	case statement.HasFinalStatusInDoubt(part):
		return freeSlots > 0
	}

	hasEffect := state.Status != statuslog.StatusValid || !e.Expires.IsZero()
	return hasEffect && freeSlots > 1 // the last slot is reserved for an adverse event
}
