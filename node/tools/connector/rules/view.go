package rules

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Reader reads one snapshot of the connector's state. Its methods return no errors: the caller must
// discard every result of this package if a read has failed.
type Reader interface {
	// History returns the authority's counting and void events about a subject in log order, or nil.
	// Their source status codes have passed through StatusCodeForHistory. The caller owns the slice.
	History(statuslog.Kind, trust.Subject) []statuslog.Entry
	// Reconciled returns the latest row with which the log was reconciled, or nil.
	Reconciled(RowKey) *Row
	// Pending returns the row with which the log has yet to be reconciled, or nil.
	Pending(RowKey) *Row
	// HasEvents reports whether the authority has any event in the log.
	HasEvents() bool
}

// A View is all that the rules know apart from a row and the time.
type View struct {
	Reader
	SubjectKeys      []*statuslog.SubjectKey // the current key first
	PositiveSince    trust.Time              // the start of the authority's positive coverage, or zero
	HasSecondOfficer bool                    // the province requires a second officer
}

// A history is the authority's events about one licence, under all its subjects.
type history struct {
	entries                 []statuslog.Entry // in log order
	subject                 trust.Subject     // the subject to use for the next event
	isBlockedByLowerVersion bool              // see View.isBlockedByLowerVersion
}

func (v *View) rowHistory(r *Row) history {
	subjects := r.SubjectsUnder(v.SubjectKeys)
	h := v.historyOf(r.Key.Kind(), subjects...)

	// A file's first status goes under the subject of its affirmation, and later ones follow it. Once
	// the row is lost, that is the only subject by which the connector can find a reinstatement.
	if r.Key.Kind() == statuslog.KindFile && h.entries == nil && len(subjects) > 1 {
		h.subject = v.historyOf(statuslog.KindAffirmation, subjects...).subject
	}

	// A final status under a different subject does not reach the licence's files.
	if r.Key.Kind() == statuslog.KindCredential && r.Status.IsFinal() && h.entries != nil && len(subjects) > 1 {
		for _, entries := range restate.SplitBySubject(h.entries) {
			if part := (history{entries: entries, subject: entries[0].Subject}); !part.foldState().IsFinal {
				h = part
				break
			}
		}
	}

	// A first load has no events to wait for, and looking at other versions breaks the order of keys.
	h.isBlockedByLowerVersion = r.VersionSubjects != nil && v.HasEvents() && !h.foldState().IsFinal &&
		v.isBlockedByLowerVersion(r)
	return h
}

// historyOf merges the events under subjects. The subject for the next event is the same as
// route.SubjectInUse returns.
func (v *View) historyOf(kind statuslog.Kind, subjects ...trust.Subject) history {
	h := history{subject: subjects[0]}
	for _, subject := range subjects {
		entries := v.History(kind, subject)
		if h.entries != nil {
			h.entries = append(h.entries, entries...)
		} else if entries != nil {
			h = history{entries: entries, subject: subject}
		}
	}

	statuslog.SortEntries(h.entries)
	if kind == statuslog.KindCredential && h.entries != nil {
		h.subject = h.entries[0].Subject
	}

	return h
}

// WithCopies returns the events of r, followed by their copies under its licence's other subjects.
func (v *View) WithCopies(r *Row, events ...statuslog.Event) []statuslog.Event {
	if len(v.SubjectKeys) < 2 || r.Key.Kind() != statuslog.KindCredential {
		return events
	}

	return restate.AppendCopies(events, v.historyOf(r.Key.Kind(), r.SubjectsUnder(v.SubjectKeys)...).entries)
}

// foldState returns the state that results from all events in h. It ignores the clock, because an
// event may take effect a few seconds from now.
func (h *history) foldState() statuslog.State {
	entries := h.entries
	if len(entries) > statuslog.MaxHistory { // the limit applies to each subject
		entries = nil
		for _, part := range restate.SplitBySubject(h.entries) {
			if statuslog.HistoryLength(part) > statuslog.MaxHistory {
				part = statuslog.OverflowEntries("", part[0].Kind, part[0].Subject, part[0].Ref, &part[len(part)-1])
			}

			entries = append(entries, part...)
		}

		statuslog.SortEntries(entries)
	}

	s := statuslog.Fold(entries, math.MaxInt64)
	s.Status = cmp.Or(s.Status, statuslog.StatusValid)
	return s
}

// freeSlots returns how many more events the subject of the next event has room for.
func (h *history) freeSlots() int {
	hasOtherSubject := func(e statuslog.Entry) bool { return e.Subject != h.subject }
	return statuslog.MaxHistory - statuslog.HistoryLength(slices.DeleteFunc(slices.Clone(h.entries), hasOtherSubject))
}

// attributedEntry returns e, which is an event in force or nil, attributed to the author who is
// responsible for it. A person's backdated event can leave an older event in force, or put it back in
// force, and the table must not undo the person's decision by undoing that event. So if a person's
// adverse status follows any adverse event in the log, or a person's correction follows an expiry of
// the connector and states one too, the result is a copy with the person's source status code and
// recorded time, and the later of the two expiry dates.
func (h *history) attributedEntry(e *statuslog.Entry) *statuslog.Entry {
	if e == nil || (!isFromConnector(e) && e.Status == statuslog.StatusValid) {
		return e
	}

	attributed := *e
	isAfterEvent := false
	for _, entry := range statuslog.UncorrectedEntries(h.entries, math.MaxInt64) {
		if !isAfterEvent {
			isAfterEvent = entry.Ref == e.Ref && entry.Void == e.Void
			continue
		}

		if !isFromConnector(e) && isFromOtherSource(&entry) {
			continue // a different source's status may be easier to lift than e
		}

		isByPerson := !entry.Void && !isFromConnector(&entry)
		bothAreExpiries := e.Status == statuslog.StatusValid && entry.Status == statuslog.StatusValid &&
			!entry.Expires.IsZero()
		bothAdverse := e.Status != statuslog.StatusValid && entry.Status != statuslog.StatusValid
		if isByPerson && ((bothAreExpiries && entry.Corrects != nil) || bothAdverse) {
			attributed.SourceStatusCode = entry.SourceStatusCode
			attributed.Recorded = entry.Recorded
			attributed.Expires = max(e.Expires, entry.Expires)
		}
	}

	return &attributed
}
