package rules

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// OnlyLists reports whether d, the decision about r, is just the listing of a licence or the first
// affirmation of a file. Such an event undoes nothing, so it may be sent without a new read of the table.
func (v *View) OnlyLists(r *Row, d *Decision) bool {
	if len(d.Events) != 1 || d.Effect != (Effect{}) {
		return false
	}

	if d.Events[0].Kind == statuslog.KindAffirmation {
		_, affirmations := v.lastAffirmedRevision(r)
		return affirmations.entries == nil
	}

	return statement.IsListing(&d.Events[0])
}

// MayWait reports whether d, the decision about r, only lists, and nothing passes wrongly until it is sent.
// A heartbeat then need not wait for it.
func (v *View) MayWait(r *Row, d *Decision, now trust.Time) bool {
	if !v.OnlyLists(r, d) {
		return false
	}

	if r.HasLinkedFile && d.history.entries == nil {
		return false // the listing is also the licence's pin, which must not come after its file's link
	}

	return !v.isRestriction(r, &d.Events[0], now)
}

// Restrictions returns the events of d, the decision about r, that state an adverse status or an earlier
// expiry date.
func (v *View) Restrictions(r *Row, d *Decision, now trust.Time) []statuslog.Event {
	var events []statuslog.Event
	for _, e := range d.Events {
		if v.isRestriction(r, &e, now) {
			events = append(events, e)
		}
	}

	return events
}

// isRestriction reports whether e, an event for r, ends a validity that the log would otherwise allow.
func (v *View) isRestriction(r *Row, e *statuslog.Event, now trust.Time) bool {
	if e.Status != statuslog.StatusValid {
		return true
	}

	if e.Expires.IsZero() {
		return false
	}

	logState := new(v.historyOf(e.Kind, r.SubjectsUnder(v.SubjectKeys)...)).foldState()
	switch {
	case logState.Status != statuslog.StatusValid:
		return false // e would lift the status
	case e.Kind == statuslog.KindAffirmation && logState.Entry == nil:
		return false // the file does not pass yet
	case logState.Entry == nil && v.HasCoverageStarted(now):
		return false // nor does the licence; with a pin, its linked files would
	case logState.StatedExpiry().IsZero():
		return isExpiryDue(e.Expires, now) // a later comparison finds the date when it is due
	}

	return e.Expires < logState.StatedExpiry()
}
