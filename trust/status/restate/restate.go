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
// subject is subjectInUse, unless the file would escape an adverse status there.
func Resolve(subjectInUse trust.Subject, history []statuslog.Entry) (trust.Subject, statuslog.State) {
	state := statuslog.Fold(history, math.MaxInt64)
	isAdverse := state.Entry != nil && state.Status != statuslog.StatusValid
	subject := subjectInUse
	for _, part := range SplitBySubject(history) {
		partState := statuslog.Fold(part, math.MaxInt64)
		state.NeedsRestating = state.NeedsRestating || (state.IsFinal && !partState.IsFinal)
		state.HasMultipleFinal = state.HasMultipleFinal && !needsBackup(partState)
		missesStatus := isAdverse && !partState.IsFinal && partState.Status != state.Status
		if part[0].Subject == subjectInUse && missesStatus {
			subject = state.Entry.Subject
		}
	}

	return subject, state
}

// needsBackup reports whether one correction would put a subject of a replaced version back in force,
// which statement.Expand prevents with an additional superseded event.
func needsBackup(state statuslog.State) bool {
	return state.IsFinal && state.Status != statuslog.StatusSuperseded && !state.HasMultipleFinal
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
// need. It ignores events about anything else. An event that only repeats its subject's final status
// is overwritten by its first copy, because the repetition would need a correction of its own.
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
	usedSlots := map[trust.Subject]int{}
	states := map[trust.Subject]statuslog.State{}
	for _, part := range parts {
		usedSlots[part[0].Subject] = statuslog.HistoryLength(part)
		states[part[0].Subject] = statuslog.Fold(part, math.MaxInt64)
	}

	var originalIndexes []int
	hasCorrection := false
	for i, e := range events {
		if _, hasSubject := states[e.Subject]; hasSubject && e.Kind == statuslog.KindCredential {
			originalIndexes = append(originalIndexes, i)
			isInBatch[eventKey{e.Subject, e.Effective}] = true
			usedSlots[e.Subject]++
			hasCorrection = hasCorrection || e.Corrects != nil
		}
	}

	for _, i := range originalIndexes {
		original := events[i]
		staysFinal := states[original.Subject].IsFinal && !hasCorrection
		isBackup := staysFinal && original.Status == statuslog.StatusSuperseded
		isRedundant := staysFinal && repeatsState(original, states[original.Subject])
		for _, part := range parts {
			e := original
			e.Subject = part[0].Subject
			state := states[e.Subject]
			freeSlots := statuslog.MaxHistory - usedSlots[e.Subject]
			e.Corrects = findCopy(original.Corrects, history, part)
			if e.Corrects == nil && freeSlots == 0 && suspends(e, state) {
				e.Corrects = &state.Entry.Ref // a full subject accepts this status only as a correction
			}

			key := eventKey{e.Subject, e.Effective}
			needsCopy := isNeeded(e, part, freeSlots) || (isBackup && needsBackup(state))
			if isInBatch[key] || !needsCopy {
				continue
			}

			isInBatch[key] = true
			usedSlots[e.Subject]++
			if isRedundant {
				events[i] = e
				isRedundant = false
			} else {
				events = append(events, e)
			}
		}
	}

	return events
}

// repeatsState reports whether e has the status of state, and adds neither an earlier time nor a successor.
func repeatsState(e statuslog.Event, state statuslog.State) bool {
	isEarlier := !e.Effective.IsZero() && e.Effective < state.Since
	return e.Status == state.Status && !isEarlier && e.Successor == nil
}

// suspends reports whether e gives a valid subject an adverse status that is not final.
func suspends(e statuslog.Event, state statuslog.State) bool {
	return state.Status == statuslog.StatusValid && e.Status != statuslog.StatusValid && !e.Status.IsFinal()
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

// isNeeded reports whether the subject with the entries part needs e, and has room for it.
func isNeeded(e statuslog.Event, part []statuslog.Entry, freeSlots int) bool {
	state := statuslog.Fold(part, math.MaxInt64)
	shortensValidity := e.LimitsValidity() && (state.Expires.IsZero() || e.Expires < state.Expires)
	switch {
	case state.IsFinal: // any other event would change nothing, but would need a second officer
		return e.Corrects != nil && slices.ContainsFunc(part, func(entry statuslog.Entry) bool {
			return entry.Ref == *e.Corrects && entry.Status.IsFinal()
		})
	case e.Corrects != nil:
		return true
	case e.Status != statuslog.StatusValid:
		return e.Status.IsFinal() || freeSlots > 0
	case statement.HasFinalStatusInDoubt(part), state.Status == statuslog.StatusValid && shortensValidity:
		return freeSlots > 0
	}

	hasEffect := state.Status != statuslog.StatusValid || !e.Expires.IsZero()
	return hasEffect && freeSlots > 1 // the last slot is reserved for an adverse event
}
