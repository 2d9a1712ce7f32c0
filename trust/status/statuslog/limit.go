package statuslog

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
)

// MaxHistory bounds one authority's events about one subject, so that the authority cannot choose
// the price of a verdict. Beyond it a cluster accepts only final events and corrections, and a
// reader uses Overflow. See rule L12 of docs/spec.md.
const MaxHistory = 64

// Overflow returns what a reader folds in place of a history with more than MaxHistory events. The
// status is StatusOther, unless the last event is final: no correction can follow that one. Of a
// dispute only the last event counts. last may be nil if it is unknown.
func Overflow(authority string, kind Kind, subject trust.Subject, first EventRef, last *Entry) []Entry {
	entries := []Entry{{
		Ref:       first,
		Authority: authority,
		Recorded:  FirstEffective,
		Event: Event{
			Kind:             kind,
			Subject:          subject,
			Status:           StatusOther,
			Effective:        FirstEffective,
			SourceStatusCode: overflowCode,
		},
	}}
	if last != nil && (last.Status.Final() || kind == KindDispute) {
		entries = append(entries, *last)
	}

	return entries
}

const overflowCode = "too-many-events"

// overflows reports whether e is the first entry of an Overflow.
func (e *Entry) overflows() bool {
	return e.Recorded == FirstEffective && e.SourceStatusCode == overflowCode
}

// HistoryLength returns the number of events that one authority's entries stand for. It is above
// MaxHistory for an Overflow.
func HistoryLength(entries []Entry) int {
	n := 0
	for i := range entries {
		if entries[i].overflows() { // truncated events may precede it
			return MaxHistory + 1
		}

		if !entries[i].Void { // or a thief could use up the room that the authority needs to settle them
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
