package rules

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// expiryLeadTime is how long before its date an expiry is due: it must then be in the log before the
// next heartbeat, and a conflict about it is reported. It exceeds the longest heartbeat interval, so
// that no licence expires unnoticed between two exports.
const expiryLeadTime trust.Time = 32 * 24 * 3600

func isExpiryDue(expiry, now trust.Time) bool {
	return !expiry.IsZero() && expiry <= now+expiryLeadTime
}

func hasExpired(expiry, now trust.Time) bool { return !expiry.IsZero() && expiry <= now+1 }

// previousExpiry returns the expiry date that a valid row had when it was last reconciled, and
// whether the date has changed since.
func (v *View) previousExpiry(r *Row) (prevExpiry trust.Time, edited bool) {
	if !r.saysValid() || r.IsMissing {
		return 0, false
	}

	if prev := v.Reconciled(r.Key); prev != nil && prev.saysValid() {
		return prev.ExpiresAt, prev.ExpiresAt != r.ExpiresAt
	}

	return 0, false
}

// IsExpiryUnknown reports whether r has no expiry date, and does not reliably say "permanent"
// either. An empty date never means permanent.
func (r *Row) IsExpiryUnknown() bool {
	isKnownPermanent := r.IsPermanent && !r.Flaw.leavesTermsUnknown()
	return r.ExpiresAt.IsZero() && !isKnownPermanent
}

// IsUndatedLicence reports whether r is about a valid licence, and has an empty cell for its expiry date.
func (r *Row) IsUndatedLicence() bool {
	return r.isLicence() && !r.IsLicenceKey() && r.isKnownValid() && r.StatedExpiry().IsZero() && !r.HasBadExpires
}

// hasExpiry reports whether r states an expiry date that can be trusted.
func (r *Row) hasExpiry() bool { return !r.ExpiresAt.IsZero() && !r.Flaw.LeavesStatusUnknown() }

// StatedExpiry returns the expiry date that r states: statuslog.NoExpiry for 长期, and zero if it
// states none.
func (r *Row) StatedExpiry() trust.Time {
	if r.IsPermanent {
		return cmp.Or(r.ExpiresAt, statuslog.NoExpiry)
	}

	return r.ExpiresAt
}

// HasOutdatedExpiry reports whether the table has shown a different date that is newer than that of r.
func (r *Row) HasOutdatedExpiry() bool { return r.ExpiryChangedAt < r.ExpiryHighWaterMark }

// isRestoredExtension reports whether r would extend the date in the log by an outdated one, as after
// a restore of the database.
func (r *Row) isRestoredExtension(logState statuslog.State, now trust.Time) bool {
	if !r.HasOutdatedExpiry() || logState.Expires.IsZero() {
		return false
	}

	return r.StatedExpiry() > logState.Expires && !hasExpired(r.ExpiresAt, now)
}

// InheritFromLog protects the table's date in the log from r, a row that this state directory does not
// remember. The licence's row may have been archived, or the directory lost. Only the time at which the
// log recorded that date can show that a later date in r is newer.
func (v *View) InheritFromLog(r *Row) {
	if r.IsUnnamed() || !v.HasEvents() {
		return
	}

	kind := r.Key.Kind()
	if r.isFile() {
		kind = statuslog.KindAffirmation
	}

	e := new(v.historyOf(kind, r.AllSubjects()...)).lastExpiryEntry()
	if isFromConnector(e) && !e.Expires.IsZero() && r.StatedExpiry() != e.Expires {
		r.ExpiryHighWaterMark = int64(e.Recorded) * 1e6
	}
}

// isRenewal reports whether the table has shown the expiry date that a person has stated in e, and r
// has had a different date only since then. As with a person's suspension, a table that has not shown the
// date may not know of it, and the row's date may have changed for another reason, such as a corrected
// time zone.
func (v *View) isRenewal(r *Row, e *statuslog.Entry, now trust.Time) bool {
	prevExpiry, edited := v.previousExpiry(r)
	if !edited || !r.hasExpiry() {
		return false
	}

	reconciled := v.Reconciled(r.Key)
	if reconciled == nil || !reconciled.hasExpiry() { // the date was only filled in or repaired
		return false
	}

	if trust.Time(r.ExpiryChangedAt/1e6) <= e.Recorded { // the person may have known of the row's date
		return false
	}

	return prevExpiry <= e.Expires || hasExpired(prevExpiry, now)
}

// lastExpiryEntry returns the event that states the expiry of a licence or a file in the log, or
// the zero entry.
func (h *history) lastExpiryEntry() *statuslog.Entry {
	return cmp.Or(h.foldState().ExpiryEntry, &statuslog.Entry{})
}

// isExpiryByPerson reports whether e, which may be nil, is a person's statement of an expiry date.
func isExpiryByPerson(e *statuslog.Entry) bool { return isByPerson(e) && !e.Expires.IsZero() }

// isShortenedByPerson reports whether expiryEntry is a person's statement of an earlier expiry than
// the row's. That expiry stays until the table renews the licence, or else an unchanged table would
// undo it.
func (v *View) isShortenedByPerson(r *Row, expiryEntry *statuslog.Entry, now trust.Time) bool {
	if !isExpiryByPerson(expiryEntry) || r.StatedExpiry() <= expiryEntry.Expires {
		return false
	}

	return !v.isRenewal(r, expiryEntry, now)
}

// supplementaryEvent returns the event that a valid row needs in addition to its status, or nil:
// the affirmation of a file, the listing or the expiry of a licence, or its firstEvent.
// statusEvent and problem are the results of decideEvent for the row. The second result is the row's
// final problem.
func (v *View) supplementaryEvent(
	r *Row,
	h history,
	statusEvent *statuslog.Event,
	problem Problem,
	now trust.Time,
) (*statuslog.Event, Problem) {
	switch {
	case h.isBlockedByLowerVersion, r.IsLicenceKey(), r.IsOrphan:
		return nil, problem
	case r.IsMissing && v.isReleased(r, h, now): // another source or an officer may have renewed it
		return nil, problem
	case r.isFile() && !r.AffirmsFile:
		restriction, restrictionProblem := v.restrictionEvent(r, now)
		return restriction, cmp.Or(problem, restrictionProblem)
	case !r.isLicence():
		affirmation, affirmationProblem := v.affirmationEvent(r, now)
		return affirmation, ChooseProblem(problem, affirmationProblem)
	case statusEvent != nil:
		return nil, problem // see statusCarriesExpiry
	case !r.saysValid() && h.entries != nil:
		return nil, problem
	case needsListing(r, h, problem):
		return v.listingEvent(r, h, now), problem
	case !r.saysValid(), !r.hasTakenEffect(now), problem.LeavesStatusUnknown():
		return firstEvent(r, h, now), problem // the row's date does not apply
	}

	event, expiryProblem := v.decideExpiry(r, h, now)
	if event == nil && h.isMarkedUnlisted() && h.freeSlots() > 1 {
		// With that mark, the licence would stay valid if its row disappeared.
		event = newValidEvent(r, h, statuslog.MinEffectiveTime)
	}

	return event, cmp.Or(problem, expiryProblem)
}

// decideExpiry returns the event that gives a licence the date of its valid row, or else the licence's
// firstEvent, or nil. It also returns the problem to report, or 0.
func (v *View) decideExpiry(r *Row, h history, now trust.Time) (*statuslog.Event, Problem) {
	logState := h.foldState()
	expiryEntry := h.attributedEntry(logState.ExpiryEntry)
	switch {
	case logState.Status != statuslog.StatusValid:
		return nil, 0 // a valid event would lift the status
	case v.isShortenedByPerson(r, expiryEntry, now):
		return nil, expiryConflict(r, logState, now)
	case r.isRestoredExtension(logState, now):
		return nil, ProblemOlder
	case r.IsMissing && isByPerson(expiryEntry) && expiryEntry.Recorded > r.ExpiresAt:
		return nil, 0 // the row may have been deleted before the person's renewal
	case r.IsExpiryUnknown() && isExpiryDue(logState.Expires, now):
		return nil, ProblemBadTime // the authority may have meant to make the licence permanent
	}

	var event *statuslog.Event
	var problem Problem
	if v.hasVoidExpiryByPerson(r, h, now) {
		event, problem = v.expiryEventBeforeVoid(r, h, logState, now)
	} else {
		event = v.expiryEvent(r, h, logState, voidExpiryToReplace(h, logState, now), now)
	}

	if event != nil {
		return event, 0
	}

	if logState.ApplyExpiry(now).Status == statuslog.StatusInDoubt {
		problem = ProblemInDoubt
	}

	return firstEvent(r, h, now), problem
}

// expiryEventBeforeVoid is like expiryEvent, but the event takes effect too early to settle a void
// expiry. If an event is needed and no such time exists, the problem is ProblemInDoubt.
func (v *View) expiryEventBeforeVoid(
	r *Row,
	h history,
	logState statuslog.State,
	now trust.Time,
) (*statuslog.Event, Problem) {
	event := v.expiryEvent(r, h, logState, nil, now)
	if event == nil {
		return nil, 0
	}

	// The event must be later than a listing, which cannot extend a date.
	event.Effective = max(h.lastExpiryEntry().Effective, statuslog.MinEffectiveTime+1)
	wouldSettle := func(voidExpiry *statuslog.Entry) bool { return voidExpiry.Effective <= event.Effective }
	if logState.Expires.IsZero() || slices.ContainsFunc(h.voidExpiries(), wouldSettle) {
		return nil, ProblemInDoubt
	}

	return event, 0
}

// voidExpiries returns the unsettled void expiries in h. As in statuslog.Fold, only the expiry that
// counts can settle them.
func (h *history) voidExpiries() (expiries []*statuslog.Entry) {
	expiryEntry := h.lastExpiryEntry()
	for i := range h.entries {
		if e := &h.entries[i]; e.Void && e.LimitsValidity() && !expiryEntry.Settles(e) {
			expiries = append(expiries, e)
		}
	}

	return expiries
}

// hasVoidExpiryByPerson is like isShortenedByPerson, but for void expiries. An expiry from the row
// would settle them.
func (v *View) hasVoidExpiryByPerson(r *Row, h history, now trust.Time) bool {
	mustStay := func(e *statuslog.Entry) bool {
		isEarlier := r.ExpiresAt.IsZero() || r.ExpiresAt > e.Expires
		return isByPerson(e) && isEarlier && !v.isRenewal(r, e, now)
	}

	return slices.ContainsFunc(h.voidExpiries(), mustStay)
}

// voidExpiryToReplace returns the latest void expiry in h if one is due, and otherwise nil. The
// table replaces the connector's own void expiries, just as it replaces those that count.
func voidExpiryToReplace(h history, logState statuslog.State, now trust.Time) (latestEntry *statuslog.Entry) {
	if logState.VoidExpiryEntry == nil || !isExpiryDue(logState.VoidExpiryEntry.Expires, now) {
		return nil
	}

	for _, e := range h.voidExpiries() {
		if latestEntry == nil || e.Effective > latestEntry.Effective {
			latestEntry = e
		}
	}

	return latestEntry
}

// expiryConflict returns the problem to report for a row that an expiry stated by a person is about
// to contradict, or 0.
func expiryConflict(r *Row, logState statuslog.State, now trust.Time) Problem {
	if isExpiryDue(logState.Expires, now) && !hasExpired(r.ExpiresAt, now) {
		return ProblemByPerson
	}

	return 0
}

// expiryEvent returns the event that gives a valid licence the expiry date of its row, or nil if none
// is needed or allowed. The event also settles voidExpiry, which may be nil.
func (v *View) expiryEvent(
	r *Row,
	h history,
	logState statuslog.State,
	voidExpiry *statuslog.Entry,
	now trust.Time,
) *statuslog.Event {
	expiryEntry := h.attributedEntry(logState.ExpiryEntry)
	switch freeSlots := h.freeSlots(); {
	case r.IsExpiryUnknown():
		return nil // an empty date never means permanent
	case r.ExpiresAt.IsZero() && isByPerson(cmp.Or(expiryEntry, voidExpiry)):
		return nil // 长期 in the table does not remove a person's date
	case hasExpired(r.ExpiresAt, now) && hasExpired(logState.Expires, now):
		return nil // the licence has expired either way
	case freeSlots < 1:
		return nil // the history is full
	case freeSlots == 1 && !isExpiryDue(r.ExpiresAt, now):
		return nil // the last slot is reserved for an adverse event
	}

	// The latest effective time decides, and an event cannot expire before it takes effect.
	expiresAt := r.StatedExpiry()
	e := newValidEvent(r, h, max(min(now, expiresAt-1), h.lastExpiryEntry().Effective, statuslog.MinEffectiveTime))
	if voidExpiry != nil {
		e.Effective = max(e.Effective, voidExpiry.Effective)
	} else if expiryEntry == nil && mayBeListed(r, logState) {
		// A first date is written as a listing, which cannot extend a date under another subject key.
		e.Effective = statuslog.MinEffectiveTime
	}

	e.Expires = max(expiresAt, e.Effective+1)
	if voidExpiry == nil && e.Expires == logState.StatedExpiry() {
		return nil
	}

	return e
}
