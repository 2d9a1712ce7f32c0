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
// heartbeat would affect all licences of the authority. If the log differs from what the row asks
// for, the event is still withheld in these cases:
//   - A person has suspended, revoked or rescinded a lower version: see isBlockedByLowerVersion.
//   - The log has a final status. Only an explicit correction reverses one.
//   - The row asks for "other", and the licence is already not valid. "Other" ends as soon as the
//     row is repaired, so it must not replace a status that is harder to lift.
//   - The status is in doubt, and the row says valid. A person has to settle the doubt.
//   - The log has an adverse status that is not final, the row has no final status either, and
//     replacementProblem finds the row too old to replace it.
func (v *View) decideEvent(r *Row, h history, now trust.Time) (*statuslog.Event, Problem) {
	isMarked := h.holdMark() != nil
	if r.IsObsolete(now) && !isMarked && !v.outlivesRow(r, h, now) {
		return nil, 0
	}

	if r.IsMissing && !isMarked && v.isReleased(r, h, now) {
		return nil, 0
	}

	if r.IsLicenceKey() && (r.Status != statuslog.StatusValid || r.Flaw.LeavesStatusUnknown()) {
		return nil, 0 // adverse statuses are written against the files only
	}

	logState := h.foldState()
	desiredRow := *r
	problem := r.Flaw
	if r.IsMissing {
		problem = ProblemMissing
	}

	if problem.LeavesStatusUnknown() {
		desiredRow = Row{Key: r.Key, Status: statuslog.StatusOther, SourceStatus: problem.String()}
		if r.IsOrphan {
			desiredRow.EffectiveAt = r.EffectiveAt
		}
	}

	isAdverseInLog := logState.Status != statuslog.StatusValid && logState.Status != statuslog.StatusInDoubt
	isInDoubt := logState.Status == statuslog.StatusInDoubt || statement.HasFinalStatusInDoubt(h.entries)
	switch {
	case h.isBlockedByLowerVersion && r.Status == statuslog.StatusValid && r.Key.Kind() == statuslog.KindCredential:
		return heldVersionEvent(r, h, logState, now), ProblemByPerson
	case isMarked && desiredRow.Status == statuslog.StatusOther && desiredRow.SourceStatus != statement.HoldMarkWord:
		// The status stays the same, but officers must see that the licence no longer waits for them.
		if r.IsObsolete(now) {
			problem = 0
		}
	case h.isBlockedByLowerVersion, r.Key.Kind() == 0, desiredRow.Status == logState.Status:
		return nil, problem
	case logState.IsFinal && r.IsMissing: // a table may drop a licence that has ended
		return nil, 0
	case logState.IsFinal && !desiredRow.Status.IsFinal() && !problem.LeavesStatusUnknown():
		return nil, ProblemFinal
	case logState.IsFinal, problem.LeavesStatusUnknown() && logState.Status != statuslog.StatusValid:
		// "other" must not replace what a person has to lift
		return nil, problem
	case isInDoubt && desiredRow.Status == statuslog.StatusValid:
		return nil, ProblemInDoubt
	case isAdverseInLog && !desiredRow.Status.IsFinal():
		if refusalReason := replacementProblem(r, h.attributedEntry(logState.Entry), now); refusalReason != 0 {
			return nil, refusalReason
		}
	}

	// A hold mark must not remain in verdicts about the past. Repeating the logged expiry date would
	// delay the event; see newStatusEvent.
	if isMarked && desiredRow.Status == statuslog.StatusValid {
		desiredRow.EffectiveAt = max(logState.Since, statuslog.MinEffectiveTime+1) // not a listing
		if desiredRow.ExpiresAt == logState.Expires {
			desiredRow.ExpiresAt = 0
		}
	}

	// see expiryLeadTime
	replacesDate := isMarked && !logState.Expires.IsZero()
	expiryIsDue := desiredRow.Status == statuslog.StatusValid &&
		(replacesDate || isExpiryDue(desiredRow.ExpiresAt, now))

	// As in supplementaryEvent, the row's expiry must not replace an earlier one that a person has
	// stated.
	statesExpiry := expiryIsDue && !v.isShortenedByPerson(r, h.attributedEntry(logState.ExpiryEntry), now) &&
		!v.hasVoidExpiryByPerson(r, h, now)
	if !desiredRow.Status.IsFinal() && !statesExpiry {
		desiredRow.ExpiresAt = 0
	}

	desiredRow.SourceStatus = connectorStatusCode(desiredRow.SourceStatus)
	e, historyProblem := newStatusEvent(&desiredRow, h, logState, now)
	return e, cmp.Or(historyProblem, problem)
}

// replacementProblem decides whether r may replace e, the adverse event in force, by another status
// that is not final. It returns 0 if so, and otherwise the reason to report.
//
// The danger is a database that was restored from a backup, and so says "valid" about licences that
// were suspended since. The row must therefore have changed later than every earlier status that
// the connector has seen for it, and later than e took effect. An equal time is not later. If a
// person stated e, the table may simply not know of it: the table must then have shown an adverse
// status itself, and have left it after e was recorded.
func replacementProblem(r *Row, e *statuslog.Entry, now trust.Time) Problem {
	changedAt := trust.Time(r.StatusChangedAt / 1e6)
	byPerson := !isFromConnector(e)
	startsEarlier := !r.EffectiveAt.IsZero() && r.EffectiveAt < e.Effective
	provablyLater := !r.IsUndated && changedAt > e.Recorded && !startsEarlier

	switch {
	case !byPerson && e.Status == statuslog.StatusOther && r.Status != statuslog.StatusValid:
		return 0 // the licence stays invalid, and gets a more specific status
	case isOwnHoldMark(e) && r.EffectiveAt <= now+MaxClockSkew:
		return 0 // effectOnMark decides whether a person must confirm this
	case r.StatusChangedAt <= r.HighWaterMark:
		// The database was restored, or its times are too coarse to show that it was not.
		return ProblemOlder
	case r.EffectiveAt > now+MaxClockSkew:
		return ProblemNotYet
	case isMissingFromOtherSource(e): // the licence has moved to this source
		return 0
	case byPerson && (!r.FollowsAdverse || changedAt <= e.Recorded):
		return ProblemByPerson
	case byPerson, isCausedByRowDefect(e):
		return 0
	case e.Status != statuslog.StatusOther && changedAt < e.Effective:
		return ProblemOlder
	case e.Number > r.LastAgreedBatch && !provablyLater:
		// This state directory has not seen the row behind e, because the directory is new or comes
		// from a backup. The source may have backdated e, so only the time at which the log
		// recorded it shows that a row is later.
		return ProblemOlder
	}

	return 0
}

// isCausedByRowDefect reports whether the connector sent e because of a defect of the row, such as
// its absence, and not because of its status. The source has no time for such a defect, so the
// event ends when the defect does, without a comparison of times.
func isCausedByRowDefect(e *statuslog.Entry) bool {
	defects := []Problem{ProblemMissing, ProblemTwice, ProblemMalformed, ProblemByPerson} // see heldVersionEvent
	return slices.ContainsFunc(defects, func(p Problem) bool {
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
	var minEffective trust.Time // by rule 4 of the fold, an earlier event would not replace an adverse one
	if logState.Status != statuslog.StatusValid && !r.Status.IsFinal() {
		minEffective = logState.Since
	}

	if r.Status == statuslog.StatusValid && !r.ExpiresAt.IsZero() && logState.ExpiryEntry != nil {
		minEffective = max(minEffective, logState.ExpiryEntry.Effective) // or the old expiry date would prevail
	}

	effective := r.EffectiveAt
	if effective.IsZero() || effective < minEffective {
		effective = cmp.Or(trust.Time(r.StatusChangedAt/1e6), now)
	}

	e := r.ToEvent(h.subject, max(min(effective, now), minEffective))
	if e.Kind == statuslog.KindCredential && e.Status == statuslog.StatusValid && !r.ExpiresAt.IsZero() {
		e.Expires = max(r.ExpiresAt, e.Effective+1) // an event cannot expire before it takes effect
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
