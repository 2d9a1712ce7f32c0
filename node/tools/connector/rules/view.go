package rules

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/statement"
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

// HasCoverageStarted reports whether a licence passes only if it is listed. That holds from an
// authority's enrolment, unless its anchors have a later start.
func (v *View) HasCoverageStarted(now trust.Time) bool {
	return list.Coverage{PositiveSince: v.PositiveSince}.IsPositiveAt(now)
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

	switch {
	case len(subjects) == 1: // there is no subject to choose
	case r.isFile() && h.entries == nil:
		// A file's first status goes under the subject of its affirmation, and later ones follow it. Once
		// the row is lost, that is the only subject by which the connector can find a reinstatement.
		h.subject = v.historyOf(statuslog.KindAffirmation, subjects...).subject
	case r.isLicence() && r.Status.IsFinal():
		// A final status under a different subject does not reach the licence's files.
		h = h.firstPartWithoutFinalStatus()
	}

	h.isBlockedByLowerVersion = v.isBlockedByLowerVersion(r, h)
	return h
}

// firstPartWithoutFinalStatus returns the events of the first subject that has no final status, or all
// of h if there is no such subject.
func (h *history) firstPartWithoutFinalStatus() history {
	if h.entries == nil {
		return *h
	}

	for _, entries := range restate.SplitBySubject(h.entries) {
		if part := (history{entries: entries, subject: entries[0].Subject}); !part.foldState().IsFinal {
			return part
		}
	}

	return *h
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
	if len(v.SubjectKeys) < 2 || !r.isLicence() {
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
// force, and the table must not undo the person's decision by undoing that event. So if a later event
// takes responsibility for e, the result is a copy with that event's status, source status code and
// recorded time, and the later of the two expiry dates.
func (h *history) attributedEntry(e *statuslog.Entry) *statuslog.Entry {
	if e == nil {
		return nil
	}

	attributed := *e
	isAfterEvent := false
	for _, entry := range statuslog.UncorrectedEntries(h.entries, math.MaxInt64) {
		if !isAfterEvent {
			isAfterEvent = entry.Ref == e.Ref && entry.Void == e.Void
			continue
		}

		if takesResponsibility(&entry, e) {
			attributed.Status = entry.Status
			attributed.SourceStatusCode = entry.SourceStatusCode
			attributed.Recorded = entry.Recorded
			attributed.Expires = max(e.Expires, entry.Expires)
		}
	}

	return &attributed
}

// takesResponsibility reports whether the author of a later event is responsible for the event in force.
func takesResponsibility(later, inForce *statuslog.Entry) bool {
	if later.Void || isFromConnector(later) {
		return false
	}

	if inForce.Status == statuslog.StatusValid {
		statesExpiry := later.Status == statuslog.StatusValid && !later.Expires.IsZero()
		return isFromConnector(inForce) && statesExpiry && later.Corrects != nil
	}

	if isByPerson(inForce) && isFromOtherSource(later) {
		return false // a different source's status may be easier to lift than the person's
	}

	return later.Status != statuslog.StatusValid
}

// isInDoubt reports whether a void event puts the status in doubt, or would once a suspension is lifted.
func (h *history) isInDoubt(logState statuslog.State) bool {
	return logState.Status == statuslog.StatusInDoubt || statement.HasFinalStatusInDoubt(h.entries)
}
