package connector

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A decision is what the connector should do about one row.
type decision struct {
	// events make the log agree with the row: its status, its supplementary event, both or neither.
	events []statuslog.Event
	// problem is reported to the authority unless it is 0.
	problem Problem
	// effect tells the mass-change limit what the events do to the licence.
	effect rowEffect

	history history
}

// A rowEffect is what a row does to its licence. The mass-change limit ignores the zero value.
type rowEffect struct {
	isAdverse   bool
	liftsStatus bool
	// needsConfirmation is set if the change was held before, perhaps by another state directory. It
	// then waits for a person even if it is the day's only change.
	needsConfirmation bool
}

// decide compares a row with the log at the time now. It changes neither.
func (v *storeView) decide(r *row, now trust.Time) decision {
	h := v.rowHistory(r)
	statusEvent, problem := v.decideEvent(r, h, now)
	supplement, problem := v.supplementaryEvent(r, h, statusEvent, problem, now)

	d := decision{problem: problem, history: h}
	for _, e := range []*statuslog.Event{statusEvent, supplement} {
		if e != nil {
			d.events = append(d.events, *e)
		}
	}

	if d.events == nil { // most rows
		return d
	}

	d.effect = v.effectOf(r, h, statusEvent, now)
	if r.wasProposed {
		isAdverse := d.effect.isAdverse || slices.ContainsFunc(d.events, v.restrictsValidity)
		d.effect = rowEffect{isAdverse: isAdverse, liftsStatus: !isAdverse, needsConfirmation: true}
	}

	return d
}

// effectOf returns the effect of a row and of its status event, which may be nil. Only the row's own
// status is adverse. An edit that moves the expiry date into or out of the past counts like a status.
func (v *storeView) effectOf(r *row, h history, e *statuslog.Event, now trust.Time) rowEffect {
	mark := h.holdMark()
	switch {
	case r.isMissing, r.flaw.leavesStatusUnknown(), h.isBlockedByLowerVersion:
		return rowEffect{}
	case e == nil:
		prevExpiry, edited := v.previousExpiry(r)
		wasExpired := edited && hasExpired(prevExpiry, now)
		isExpired := edited && hasExpired(r.expiresAt, now)
		return rowEffect{isAdverse: isExpired && !wasExpired, liftsStatus: wasExpired && !isExpired}
	case mark != nil:
		return v.effectOnMark(r, mark, now)
	case e.Status == statuslog.StatusLapsed && v.hasAcceptedExpiry(r, now):
		// Many licences expire on the same day. The limit has already seen that expiry, so the
		// status adds nothing.
		return rowEffect{}
	}

	return rowEffect{isAdverse: e.Status != statuslog.StatusValid, liftsStatus: e.Status == statuslog.StatusValid}
}

// effectOnMark returns the effect of a row that would replace a hold mark. A repaired row has none,
// because it only takes back a change that was never accepted.
func (v *storeView) effectOnMark(r *row, mark *statuslog.Entry, now trust.Time) rowEffect {
	if r.status != statuslog.StatusValid || (hasExpired(r.expiresAt, now) && !v.hasAcceptedExpiry(r, now)) {
		return rowEffect{isAdverse: true, needsConfirmation: true}
	}

	// The held change may have been right, and the database restored since. If this state directory did
	// not write the mark, only the time at which the log recorded it shows that the row is later.
	predatesMark := mark.Number > r.lastAgreedBatch && trust.Time(r.statusChangedAt/1e6) <= mark.Recorded
	if r.statusChangedAt < r.highWaterMark || predatesMark {
		return rowEffect{liftsStatus: true, needsConfirmation: true}
	}

	return rowEffect{}
}

// hasAcceptedExpiry reports whether r was last reconciled with an expiry date that has passed.
func (v *storeView) hasAcceptedExpiry(r *row, now trust.Time) bool {
	reconciled := v.lookupRow(tableReconciled, r.key)
	return reconciled != nil && hasExpired(reconciled.expiresAt, now)
}

// restrictsValidity reports whether a licence could wrongly pass, now or later, until e is logged.
func (v *storeView) restrictsValidity(e statuslog.Event) bool {
	logState := new(v.historyOf(e.Kind, e.Subject)).foldState()
	if e.Kind == statuslog.KindAffirmation && logState.Entry == nil {
		return false // the file is not valid yet
	}

	expiresSooner := !e.Expires.IsZero() && e.Expires < cmp.Or(logState.Expires, statuslog.NoExpiry)
	return e.Status != statuslog.StatusValid || expiresSooner || e.Licence != nil
}

// holdMark returns the event in force if that is a hold mark of this source, and otherwise nil.
func (h *history) holdMark() *statuslog.Entry {
	if !slices.ContainsFunc(h.entries, func(e statuslog.Entry) bool { return e.Status == statuslog.StatusOther }) {
		return nil
	}

	if e := h.attributedEntry(h.foldState().Entry); e != nil && isOwnHoldMark(e) {
		return e
	}

	return nil
}

func isOwnHoldMark(e *statuslog.Entry) bool {
	return !e.Void && isFromConnector(e) && statement.IsHoldMark(&e.Event)
}

// newHoldMark returns the event that keeps the licence of r indeterminate while d is held. It returns
// nil if d is not adverse, or if the licence would not pass anyway.
//
// Heartbeats continue during the hold, and vouch for verdicts about the past too. The mark therefore
// takes effect when the row's change does.
func (d *decision) newHoldMark(r *row, now trust.Time) *statuslog.Event {
	logState := d.history.foldState()
	if !d.effect.isAdverse || logState.Status != statuslog.StatusValid {
		return nil
	}

	markRow := row{key: r.key, status: statuslog.StatusOther, sourceStatus: connectorStatusCode(statement.HoldMarkWord)}
	if r.status != statuslog.StatusValid {
		markRow.effectiveAt = r.effectiveAt
		markRow.statusChangedAt = r.statusChangedAt
	} else if hasExpired(r.expiresAt, now) { // the event that replaces the mark must start before it expires
		markRow.effectiveAt = max(r.expiresAt-1, statuslog.MinEffectiveTime)
	}

	mark, _ := newStatusEvent(&markRow, d.history, logState, now) // a valid licence always has room for it
	if logState.ApplyExpiry(mark.Effective).Status == statuslog.StatusExpired {
		return nil
	}

	return mark
}

// agreesOnAdverse reports whether the log has the adverse status of r once the events are sent.
func (d *decision) agreesOnAdverse(r *row) bool {
	if r.status == statuslog.StatusValid {
		return false
	}

	return (d.events != nil && d.events[0].Status == r.status) || d.history.foldState().Status == r.status
}
