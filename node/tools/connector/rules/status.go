package rules

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// decideEvent compares a row of the table with h, the licence's history in the log. It returns the
// event that makes the log agree with the row, or nil if none is needed or allowed. It also returns
// the problem to report to the authority, or 0.
//
// A row whose status cannot be trusted (it is missing, contradictory or unreadable) asks for the
// status "other". That keeps this one licence from passing as valid, whereas withholding the issuer
// heartbeat would affect all licences of the authority.
func (v *View) decideEvent(r *Row, h history, now trust.Time) (*statuslog.Event, Problem) {
	isMarked := h.holdMark() != nil
	if !isMarked && v.mayBeMissing(r, h, now) {
		return nil, 0
	}

	logState := h.foldState()
	switch {
	case h.isBlockedByLowerVersion && r.isLicence() && r.saysValid():
		if !isMarked {
			return nil, ProblemByPerson // the licence stays in doubt or unlisted
		}

		return newStopMark(r, h, logState, now), ProblemByPerson // no confirmation would release the row
	case r.mustBeStopped() && !logState.IsFinal:
		return stopEvent(r, h, logState, now), ProblemByPerson
	case r.IsLicenceKey() && h.hasStopMark():
		return newKeyRelease(r, h, logState, now)
	case r.IsLicenceKey() && !r.isKnownValid():
		return nil, 0 // the table's adverse statuses are written against the files only
	}

	desired := r.desiredRow()
	problem := r.defect()
	if isMarked && r.replacesMarkWithOther() {
		if r.IsObsolete(now) {
			problem = 0
		}
	} else if isAllowed, refusal := mayChangeStatus(r, h, logState, now); !isAllowed {
		return nil, refusal
	}

	if isMarked && desired.saysValid() { // the mark must not remain in verdicts about the past
		desired.EffectiveAt = max(logState.Since, statuslog.MinEffectiveTime+1) // not a listing
	}

	if !v.statusCarriesExpiry(r, h, logState, now) {
		desired.ExpiresAt = 0
		desired.IsPermanent = false
	}

	desired.SourceStatus = connectorStatusCode(desired.SourceStatus)
	e, historyProblem := newStatusEvent(&desired, h, logState, now)
	return e, cmp.Or(historyProblem, problem)
}

// desiredStatus returns the status that r asks for.
func (r *Row) desiredStatus() statuslog.Status {
	if r.IsStatusUnknown() {
		return statuslog.StatusOther
	}

	return r.Status
}

// desiredRow returns what the log should say about r. If the status is unknown, that is only the defect.
func (r *Row) desiredRow() Row {
	if !r.IsStatusUnknown() {
		return *r
	}

	desired := Row{Key: r.Key, Status: r.desiredStatus(), SourceStatus: r.defect().String()}
	if r.defect() == ProblemMalformed && r.HasBadExpires && !r.HasBadEffective {
		desired.SourceStatus = statement.BadExpiryWord
	}

	if r.IsOrphan {
		desired.EffectiveAt = r.EffectiveAt
	}

	return desired
}

// replacesMarkWithOther reports whether r ends a hold mark although the status stays the same. Officers
// must see that the licence no longer waits for them.
func (r *Row) replacesMarkWithOther() bool {
	switch {
	case r.IsMissing:
		return true
	case r.IsUnreadable():
		return false // the mark waits for the repair, which then counts against no limit
	}

	return r.Status == statuslog.StatusOther && r.SourceStatus != statement.HoldMarkWord
}

// mayChangeStatus reports whether the log needs and may get the status that r asks for. If not, it also
// returns the problem to report, or 0.
func mayChangeStatus(r *Row, h history, logState statuslog.State, now trust.Time) (bool, Problem) {
	switch {
	case h.isBlockedByLowerVersion, r.IsUnnamed(), r.desiredStatus() == logState.Status:
		return false, r.defect()
	case logState.IsFinal: // only a correction reverses it
		return false, problemAfterFinalStatus(r)
	case r.IsStatusUnknown():
		// "Other" ends as soon as the row is repaired, so it must not replace a status that is harder to lift.
		return logState.Status == statuslog.StatusValid, r.defect()
	case r.saysValid() && h.isInDoubt(logState):
		return false, ProblemInDoubt // a person has to settle the doubt
	case r.Status.IsFinal():
		return true, 0
	case logState.Status == statuslog.StatusValid, logState.Status == statuslog.StatusInDoubt:
		return true, 0 // the row replaces no adverse status
	}

	problem := replacementProblem(r, h.attributedEntry(logState.Entry), now)
	return problem == 0, problem
}

// problemAfterFinalStatus returns the problem of a row that differs from a final status in the log, or 0.
func problemAfterFinalStatus(r *Row) Problem {
	switch {
	case r.IsMissing:
		return 0 // a table may drop a licence that has ended
	case r.IsStatusUnknown(), r.Status.IsFinal():
		return r.Flaw
	}

	return ProblemFinal
}

// statusCarriesExpiry reports whether the status event of r should also state the row's expiry date.
func (v *View) statusCarriesExpiry(r *Row, h history, logState statuslog.State, now trust.Time) bool {
	switch status := r.desiredStatus(); {
	case status != statuslog.StatusValid:
		return status.IsFinal()
	case v.isShortenedByPerson(r, h.attributedEntry(logState.ExpiryEntry), now), v.hasVoidExpiryByPerson(r, h, now):
		return false // the person's earlier date stays
	case r.IsExpiryUnknown(), r.IsLicenceKey(), r.isRestoredExtension(logState, now):
		return false
	case hasExpired(r.ExpiresAt, now) && hasExpired(logState.Expires, now):
		return false // an event cannot expire before it takes effect, so it would revive the licence for a second
	case h.holdMark() != nil && !logState.Expires.IsZero():
		// Repeating the logged date would delay the end of the mark; see newStatusEvent.
		return r.ExpiresAt != logState.Expires
	}

	return r.StatedExpiry() != logState.StatedExpiry() || isExpiryDue(r.ExpiresAt, now)
}

// replacementProblem decides whether r may replace e, the adverse event in force, by another status
// that is not final. It returns 0 if so, and otherwise the reason to report.
//
// The danger is a database that was restored from a backup, and so says "valid" about licences that
// were suspended since. The row must therefore have changed later than every earlier status that
// the connector has seen for it, and later than e took effect. If a person stated e, the table may
// simply not know of it: the table must then have shown that same status itself, and have left it
// after e was recorded.
func replacementProblem(r *Row, e *statuslog.Entry, now trust.Time) Problem {
	switch {
	case isFromConnector(e) && e.Status == statuslog.StatusOther && !r.saysValid():
		return 0 // the licence stays invalid, and gets a more specific status
	case isOwnHoldMark(e) && r.hasTakenEffect(now):
		return 0 // effectOnMark decides whether a person must confirm this
	case r.StatusChangedAt < r.HighWaterMark:
		return ProblemOlder // the database was restored
	case r.StatusChangedAt == r.HighWaterMark && !mayBeCausedByExport(e):
		return ProblemOlder // the times are too coarse to show that the database was not restored
	case !r.hasTakenEffect(now):
		return ProblemNotYet
	case isMissingFromOtherSource(e): // the licence has moved to this source
		return 0
	case isByPerson(e) && !r.hasShownAndEnded(e):
		return ProblemByPerson
	case isByPerson(e), isCausedByRowDefect(e):
		return 0
	case e.Status != statuslog.StatusOther && r.changedAt() < e.Effective:
		return ProblemOlder
	case e.Number > r.LastAgreedBatch && !r.isProvablyLaterThan(e):
		// This state directory has not seen the row behind e, because the directory is new or comes
		// from a backup. The source may have backdated e, so only the time at which the log
		// recorded it shows that a row is later.
		return ProblemOlder
	}

	return 0
}

// hasShownAndEnded reports whether the table has shown the status of e, and ended it after the log
// recorded e.
func (r *Row) hasShownAndEnded(e *statuslog.Entry) bool {
	return r.PreviousStatus == e.Status && r.changedAt() > e.Recorded
}

// isProvablyLaterThan reports whether the row's own times show that its status follows e.
func (r *Row) isProvablyLaterThan(e *statuslog.Entry) bool {
	startsEarlier := !r.EffectiveAt.IsZero() && r.EffectiveAt < e.Effective
	return !r.IsUndated && !startsEarlier && r.changedAt() > e.Recorded
}

// isCausedByRowDefect reports whether the connector sent e because of a defect of the row, such as
// its absence, and not because of its status. The source has no time for such a defect, so the
// event ends when the defect does, without a comparison of times. See newStopMark for ProblemByPerson.
func isCausedByRowDefect(e *statuslog.Entry) bool {
	return isCausedBy(e, ProblemMissing, ProblemTwice, ProblemMalformed, ProblemBadTime, ProblemByPerson)
}

// mayBeCausedByExport reports whether a garbled export may have caused e. Neither the fault nor its
// repair then moves the row's time of change.
func mayBeCausedByExport(e *statuslog.Entry) bool {
	return isCausedByRowDefect(e) || isCausedBy(e, ProblemUnknownStatus, ProblemFuture)
}

// isCausedBy reports whether this source sent e because of one of the problems. In an older event, a
// table's own word for a suspension may happen to be a problem's name.
func isCausedBy(e *statuslog.Entry, problems ...Problem) bool {
	return e.Status == statuslog.StatusOther && slices.ContainsFunc(problems, func(p Problem) bool {
		return e.SourceStatusCode == connectorStatusCode(p.String())
	})
}

// newStatusEvent returns the event that gives the status of r to a licence whose state is logState.
//
// The log accepts only statuslog.MaxHistory events for one subject, apart from final statuses and
// corrections. If the last one could be "valid", the licence could never be suspended again, so the
// last slot is reserved for an adverse event. When the history has no room, the problem is
// ProblemHistoryFull, and the event is nil unless a correction is the only way to end the licence's
// validity.
func newStatusEvent(r *Row, h history, logState statuslog.State, now trust.Time) (*statuslog.Event, Problem) {
	e := r.ToEvent(h.subject, effectiveTime(r, logState, now))
	if e.Kind == statuslog.KindCredential && e.Status == statuslog.StatusValid && !r.StatedExpiry().IsZero() {
		e.Expires = max(r.StatedExpiry(), e.Effective+1) // an event cannot expire before it takes effect
	}

	switch freeSlots := h.freeSlots(); {
	case e.Status.IsFinal() || freeSlots > 1:
		return &e, 0
	case e.Status == statuslog.StatusValid: // the last slot is reserved for an adverse event
		return nil, ProblemHistoryFull
	case freeSlots > 0:
		return &e, 0
	case logState.Status == statuslog.StatusValid:
		// Only a correction is still accepted, and it makes the status "other".
		e.Subject = logState.Entry.Subject
		e.Corrects = &logState.Entry.Ref
		return &e, ProblemHistoryFull
	default:
		return nil, ProblemHistoryFull
	}
}

// effectiveTime returns when the status of r takes effect in the log: as the row says, but not in the
// future, and late enough to replace the events in force.
func effectiveTime(r *Row, logState statuslog.State, now trust.Time) trust.Time {
	var minEffective trust.Time // by rule 4 of the fold, an earlier event would not replace an adverse one
	if logState.Status != statuslog.StatusValid && !r.Status.IsFinal() {
		minEffective = logState.Since
	}

	if r.saysValid() && !r.StatedExpiry().IsZero() && logState.ExpiryEntry != nil {
		minEffective = max(minEffective, logState.ExpiryEntry.Effective) // or the old expiry date would prevail
	}

	effective := r.EffectiveAt
	if effective.IsZero() || effective < minEffective {
		effective = cmp.Or(r.changedAt(), now)
	}

	return max(min(effective, now), minEffective)
}
