package rules

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// isBlockedByLowerVersion reports whether the event of r would let a new version escape a person's
// suspension, revocation or rescission of a lower one. The table may not know of it. Without the
// event, readers find the new version in doubt.
func (v *View) isBlockedByLowerVersion(r *Row, h history) bool {
	switch {
	case r.VersionSubjects == nil:
		return false
	case !v.HasEvents():
		return false // a first load has nothing to wait for, and the lookups would slow it down
	case h.foldState().IsFinal:
		return false
	case r.IsStatusUnknown(), statement.CastsDoubt(r.Status):
		return false // the row's event lets nothing pass
	}

	subjectKeyCount := len(r.AllSubjects())
	newestHistory := v.historyOf(statuslog.KindCredential, r.VersionSubjects[:subjectKeyCount]...)
	if s := newestHistory.foldState(); statement.ReplacesLowerVersions(s) && s.Status != statuslog.StatusOther {
		return false
	}

	// A revocation stays in the log. It must not hold the version again after its row was missing.
	statesValid := func(e statuslog.Entry) bool { return !e.Void && e.Status == statuslog.StatusValid }
	if slices.ContainsFunc(newestHistory.entries, statesValid) {
		return false
	}

	// Versions below the nearest one that has events do not matter to readers of the new version.
	isAffected := r.saysValid()
	for subjects := range slices.Chunk(r.VersionSubjects[subjectKeyCount:], subjectKeyCount) {
		isAffected = isAffected || slices.Contains(subjects, r.Key.Subject())
		lower := v.historyOf(statuslog.KindCredential, subjects...)
		if e := lower.foldState().Entry; e != nil {
			return isAffected && statement.CastsDoubt(e.Status) && isByPerson(lower.attributedEntry(e))
		}
	}

	return false
}

// IsReinstatingCorrection reports whether e is a person's correction that may put a licence back in
// force.
func IsReinstatingCorrection(e *statuslog.Entry) bool {
	isCorrection := e.Kind == statuslog.KindCredential && e.Corrects != nil && !e.Void
	isByOfficer := isByPerson(e) && !isFromOtherSource(e)
	return isCorrection && isByOfficer && !e.Status.IsFinal()
}

// IsSupersessionUndone reports whether a person has undone the replacement of lower by higher:
// higher has a final status, and after that the event that superseded lower was corrected. The row
// of higher then says nothing about lower, which follows its own row again.
func (v *View) IsSupersessionUndone(lower, higher *Row) bool {
	entries := v.historyOf(statuslog.KindCredential, lower.AllSubjects()...).entries
	for _, e := range slices.Backward(entries) {
		isCorrectedSupersession := func(entry statuslog.Entry) bool {
			return entry.Ref == *e.Corrects && entry.Status == statuslog.StatusSuperseded
		}
		if IsReinstatingCorrection(&e) && slices.ContainsFunc(entries, isCorrectedSupersession) {
			higherState := new(v.historyOf(statuslog.KindCredential, higher.AllSubjects()...)).foldState()
			return higherState.IsFinal && higherState.Entry.Ref.Position <= e.Ref.Position
		}
	}

	return false
}

// firstEvent returns the event that a licence without events needs, or nil. A valid version above 1
// needs one so that a lower version casts no doubt on it, and a licence with a file needs its pin.
func firstEvent(r *Row, h history, now trust.Time) *statuslog.Event {
	if r.Version <= 1 {
		return subjectPinEvent(r, h)
	}

	// Even a pin would tell readers that this version has replaced the lower ones.
	inForce := r.saysValid() && r.VersionSubjects != nil && !r.IsMissing
	if !inForce || h.foldState().Entry != nil {
		return nil
	}

	return newValidEvent(r, h, min(cmp.Or(r.EffectiveAt, r.changedAt(), now), now))
}

// newValidEvent returns an event that states that the licence of r is valid, without an expiry date.
func newValidEvent(r *Row, h history, effectiveAt trust.Time) *statuslog.Event {
	return &statuslog.Event{
		Kind:             statuslog.KindCredential,
		Subject:          h.subject,
		Status:           statuslog.StatusValid,
		Effective:        effectiveAt,
		SourceStatusCode: connectorStatusCode(r.SourceStatus),
	}
}

// mayBeListed reports whether a listing may state the terms of r. The first event of a version above
// 1 must have its real time, because it also ends any doubt that a lower version casts.
func mayBeListed(r *Row, logState statuslog.State) bool {
	return r.Version <= 1 || logState.Entry != nil
}

// needsListing reports whether the licence of r has yet to be listed. problem is the result of
// decideEvent.
func needsListing(r *Row, h history, problem Problem) bool {
	if !r.saysValid() || r.IsMissing || problem.LeavesStatusUnknown() {
		return false
	}

	logState := h.foldState()
	return statement.IsUnstated(logState) && mayBeListed(r, logState)
}

// listingEvent returns the listing of a valid row, with its expiry date if that is known. See
// statement.IsListing.
func (v *View) listingEvent(r *Row, h history, now trust.Time) *statuslog.Event {
	// A listing is too early to settle a void expiry date, but an event that does so lists the licence too.
	if h.voidExpiries() != nil && r.hasTakenEffect(now) {
		if e, _ := v.decideExpiry(r, h, now); e != nil && !e.Expires.IsZero() {
			return e
		}
	}

	e := newValidEvent(r, h, statuslog.MinEffectiveTime)
	if !r.IsExpiryUnknown() && !v.hasVoidExpiryByPerson(r, h, now) {
		e.Expires = r.StatedExpiry()
	}

	return e
}
