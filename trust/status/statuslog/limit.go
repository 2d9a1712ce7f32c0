package statuslog

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// MaxHistory bounds one authority's events about one subject, so that the authority cannot make a
// verdict arbitrarily expensive. Beyond this limit, a cluster accepts only final events and
// corrections, and a reader uses OverflowEntries. See rule L12 of docs/spec.md.
const MaxHistory = 64

// OverflowEntries returns the entries that a reader folds in place of a history with more than
// MaxHistory events. The status is StatusOther, unless the last event is final, because no
// correction follows that event. For a dispute, only the last event counts. lastEntry may be nil if
// it is unknown.
func OverflowEntries(authority string, kind Kind, subject trust.Subject, firstRef EventRef, lastEntry *Entry) []Entry {
	entries := []Entry{{
		Ref:       firstRef,
		Authority: authority,
		Recorded:  MinEffectiveTime,
		Event: Event{
			Kind:             kind,
			Subject:          subject,
			Status:           StatusOther,
			Effective:        MinEffectiveTime,
			SourceStatusCode: overflowStatusCode,
		},
	}}
	if lastEntry != nil && (lastEntry.Status.IsFinal() || kind == KindDispute) {
		entries = append(entries, *lastEntry)
	}

	return entries
}

const overflowStatusCode = "too-many-events"

// isOverflowMarker reports whether e is the first entry that OverflowEntries returns.
func (e *Entry) isOverflowMarker() bool {
	return e.Recorded == MinEffectiveTime && e.SourceStatusCode == overflowStatusCode
}

// HistoryLength returns the number of events that one authority's entries stand for. It is above
// MaxHistory for the result of OverflowEntries.
func HistoryLength(entries []Entry) int {
	n := 0
	for i := range entries {
		if entries[i].isOverflowMarker() { // truncated events may precede it
			return MaxHistory + 1
		}

		if !entries[i].Void { // otherwise an attacker could use up the room needed to settle void entries
			n++
		}
	}

	return n
}

// SortEntries puts entries in log order.
func SortEntries(entries []Entry) {
	slices.SortStableFunc(entries, func(a, b Entry) int { return a.Ref.Compare(b.Ref) })
}

// Compare orders references as the log orders their events.
func (r EventRef) Compare(other EventRef) int {
	return cmp.Or(cmp.Compare(r.Position, other.Position), cmp.Compare(r.Index, other.Index))
}
