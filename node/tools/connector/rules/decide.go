package rules

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Decision is what the connector should do about one row.
type Decision struct {
	// Events make the log agree with the row: its status, its supplementary event, and their copies.
	Events []statuslog.Event
	// Problem is reported to the authority unless it is 0.
	Problem Problem
	// Effect tells the mass-change limit what the events do to the licence.
	Effect Effect
	// StopsLicence is set if the row is missing or unreadable, and its licence would otherwise pass.
	StopsLicence bool

	history history
}

// An Effect is what a row does to its licence. The mass-change limit ignores the zero value.
type Effect struct {
	IsAdverse   bool
	LiftsStatus bool
	// NeedsConfirmation is set if the change was held before, perhaps by another state directory. It
	// then waits for a person even if it is the day's only change.
	NeedsConfirmation bool
	// IsRepair is set if the lifted status is the mark of a bad row. No daily limit counts a repair.
	IsRepair bool
}

// Decide compares a row with the log at the time now. It changes neither.
func Decide(r *Row, v *View, now trust.Time) Decision {
	h := v.rowHistory(r)
	statusEvent, problem := v.decideEvent(r, h, now)
	supplement, problem := v.supplementaryEvent(r, h, statusEvent, problem, now)

	d := Decision{Problem: problem, history: h}
	for _, e := range []*statuslog.Event{statusEvent, supplement} {
		if e != nil {
			d.Events = append(d.Events, *e)
		}
	}

	if r.IsUnreadable() && h.holdMark() != nil { // the row needs no event, but is still part of its hold
		d.Effect = Effect{IsAdverse: true, NeedsConfirmation: true}
	}

	if d.Events == nil { // most rows
		return d
	}

	d.Events = v.WithCopies(r, d.Events...)
	d.Effect = v.effectOf(r, h, statusEvent, now)
	d.StopsLicence = r.IsStatusUnknown() && statusEvent != nil && v.isInForce(r, h, now)
	return d
}

// isInForce reports whether the licence of r has neither an adverse status nor an expiry date that has
// passed.
func (v *View) isInForce(r *Row, h history, now trust.Time) bool {
	return h.foldState().ApplyExpiry(now).Status == statuslog.StatusValid && !v.hasAcceptedExpiry(r, now)
}

// effectOf returns the effect of a row and of its status event, which may be nil. A missing row has
// none, because deletions have their own limit.
func (v *View) effectOf(r *Row, h history, e *statuslog.Event, now trust.Time) Effect {
	mark := h.holdMark()
	switch {
	case r.IsMissing, h.isBlockedByLowerVersion:
		return Effect{}
	case r.mustBeStopped(): // no limit counts the mark, unless it replaces a status
		return Effect{LiftsStatus: e != nil && mark == nil && h.foldState().Status != statuslog.StatusValid}
	case h.hasStopMark() && e != nil && e.Status == statuslog.StatusValid:
		return Effect{} // the mark ends by an officer's act
	case e == nil:
		return v.effectOfExpiry(r, now)
	case mark != nil:
		return v.effectOnMark(r, mark, now)
	case e.Status == statuslog.StatusLapsed && v.hasAcceptedExpiry(r, now):
		// Many licences expire on the same day. The limit has already seen that expiry, so the
		// status adds nothing.
		return Effect{}
	}

	return Effect{IsAdverse: e.Status != statuslog.StatusValid, LiftsStatus: e.Status == statuslog.StatusValid}
}

// effectOfExpiry returns the effect of an edit that moves the expiry date into or out of the past.
func (v *View) effectOfExpiry(r *Row, now trust.Time) Effect {
	prevExpiry, edited := v.previousExpiry(r)
	isExpired := hasExpired(r.ExpiresAt, now)
	if !edited || isExpired == hasExpired(prevExpiry, now) {
		return Effect{}
	}

	return Effect{IsAdverse: isExpired, LiftsStatus: !isExpired}
}

// effectOnMark returns the effect of a row that would replace a hold mark. A repaired row has none,
// because it only takes back a change that was never accepted.
func (v *View) effectOnMark(r *Row, mark *statuslog.Entry, now trust.Time) Effect {
	isNewlyExpired := hasExpired(r.ExpiresAt, now) && !v.hasAcceptedExpiry(r, now)
	if !r.saysValid() || isNewlyExpired {
		return Effect{IsAdverse: true, NeedsConfirmation: true}
	}

	// The held change may have been right, and the database restored since. If this state directory did
	// not write the mark, only the time at which the log recorded it shows that the row is later.
	predatesMark := mark.Number > r.LastAgreedBatch && r.changedAt() <= mark.Recorded
	if r.StatusChangedAt < r.HighWaterMark || predatesMark {
		return Effect{LiftsStatus: true, NeedsConfirmation: true}
	}

	// A person has confirmed the bad row, so its unknown word may have been a real status. Without a
	// time, only the rest of the table can tell a repair from a restore.
	if reconciled := v.Reconciled(r.Key); r.IsUndated && reconciled != nil && reconciled.IsUnreadable() {
		return Effect{LiftsStatus: true, IsRepair: true}
	}

	return Effect{}
}

// hasAcceptedExpiry reports whether r was last reconciled with an expiry date that has passed.
func (v *View) hasAcceptedExpiry(r *Row, now trust.Time) bool {
	reconciled := v.Reconciled(r.Key)
	return reconciled != nil && hasExpired(reconciled.ExpiresAt, now)
}

// RestrictsValidity reports whether a licence could wrongly pass, now or later, until e is logged.
func (v *View) RestrictsValidity(e statuslog.Event) bool {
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

// NewHoldMark returns the event that keeps the licence of r indeterminate while d is held. It returns
// nil if d is not adverse, or if the licence would not pass anyway.
//
// Heartbeats continue during the hold, and vouch for verdicts about the past too. The mark therefore
// takes effect when the row's change does.
func (d *Decision) NewHoldMark(r *Row, now trust.Time) *statuslog.Event {
	logState := d.history.foldState()
	if !d.Effect.IsAdverse || logState.Status != statuslog.StatusValid {
		return nil
	}

	markRow := Row{Key: r.Key, Status: statuslog.StatusOther, SourceStatus: connectorStatusCode(statement.HoldMarkWord)}
	if desired := r.desiredRow(); !desired.saysValid() {
		markRow.EffectiveAt = desired.EffectiveAt
		markRow.StatusChangedAt = desired.StatusChangedAt
	} else if hasExpired(r.ExpiresAt, now) { // the event that replaces the mark must start before it expires
		markRow.EffectiveAt = max(r.ExpiresAt-1, statuslog.MinEffectiveTime)
	}

	mark, _ := newStatusEvent(&markRow, d.history, logState, now) // a valid licence always has room for it
	if logState.ApplyExpiry(mark.Effective).Status == statuslog.StatusExpired {
		return nil
	}

	return mark
}

// AgreesOnAdverse reports whether the log has the adverse status of r once the events are sent.
func (d *Decision) AgreesOnAdverse(r *Row) bool {
	if r.saysValid() {
		return false
	}

	sendsStatus := d.Events != nil && d.Events[0].Status == r.Status
	return sendsStatus || d.history.foldState().Status == r.Status
}
