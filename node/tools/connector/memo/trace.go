package memo

import (
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Trace collects what the parsing of one source row, or the decision about one key, depends on: subjects, and the
// clock. The Memo empties it when it makes a record of it.
type Trace struct {
	now      trust.Time
	subjects []state.ShortSubject
	dueAt    trust.Time // from then on, the result may be different although nothing has been written
}

// NewTrace returns an empty Trace for results that hold at the time now.
func NewTrace(now trust.Time) *Trace { return &Trace{now: now, dueAt: rules.Never} }

// Reset empties the trace.
func (t *Trace) Reset() {
	t.subjects = t.subjects[:0]
	t.dueAt = rules.Never
}

// Unsettle makes the next comparison repeat the work in any case.
func (t *Trace) Unsettle() { t.dueAt = 0 }

// AddSubject adds a dependency on everything that is stored under a subject.
func (t *Trace) AddSubject(subject trust.Subject) {
	if short := state.Shorten(subject); !slices.Contains(t.subjects, short) {
		t.subjects = append(t.subjects, short)
	}
}

// AddRow adds a dependency on the subject and the times of r, which may be nil.
func (t *Trace) AddRow(r *rules.Row) {
	if r != nil {
		t.AddSubject(r.Key.Subject())
		t.dueAt = min(t.dueAt, t.firstEffectOf(r.EffectiveAt, r.ExpiresAt))
	}
}

func (t *Trace) firstEffectOf(effectiveAt, expiresAt trust.Time) trust.Time {
	return min(rules.NextEffectOfClock(effectiveAt, t.now), rules.NextEffectOfClock(expiresAt, t.now))
}

// A tracingReader adds all that the rules read to a Trace.
type tracingReader struct {
	rules.Reader
	trace *Trace
}

// History implements rules.Reader.
func (r tracingReader) History(kind statuslog.Kind, subject trust.Subject) []statuslog.Entry {
	t := r.trace
	t.AddSubject(subject)
	entries := r.Reader.History(kind, subject)
	for i := range entries {
		t.dueAt = min(t.dueAt, t.firstEffectOf(entries[i].Effective, entries[i].Expires))
	}

	return entries
}

// Reconciled implements rules.Reader.
func (r tracingReader) Reconciled(key rules.RowKey) *rules.Row {
	return r.add(key, r.Reader.Reconciled(key))
}

// Pending implements rules.Reader.
func (r tracingReader) Pending(key rules.RowKey) *rules.Row { return r.add(key, r.Reader.Pending(key)) }

// add traces the lookup of key, and returns its result, row, which may be nil.
func (r tracingReader) add(key rules.RowKey, row *rules.Row) *rules.Row {
	r.trace.AddSubject(key.Subject())
	r.trace.AddRow(row)
	return row
}
