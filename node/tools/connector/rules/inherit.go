package rules

import (
	"slices"

	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// PrepareIncremental prepares a row from an incremental read, which returns only recently changed
// rows, and reports whether it may replace prev, the previous row about the licence.
//
// A table can have several rows about one licence that spell its identifier differently, and the
// database cannot match those up. An incremental read may therefore return a valid row and miss a
// revoked one. The field SpellingChecksum covers the spellings of the licence's rows. If it is
// unchanged, the read has found all known rows and can be trusted. Otherwise the row may make the
// licence invalid at once, but making it valid has to wait for the next comparison of the whole
// table.
func (r *Row) PrepareIncremental(prev *Row) bool {
	if prev == nil || prev.IsMissing {
		return true
	}

	r.IsStopped = r.IsStopped || prev.IsStopped // the read may have missed the row of the other name
	switch {
	case r.IsUnnamed(): // SpellingChecksum counts such rows, and only a comparison can show a decrease
		return r.SpellingChecksum > prev.SpellingChecksum
	case r.ImpliedByHigherVersion: // as in dropOverruledRows, a lower version keeps its own final status
		return !prev.Status.IsFinal()
	case prev.Flaw == ProblemTwice, prev.ImpliedByHigherVersion, r.Version < prev.Version:
		// The read may have missed the higher version.
		return false
	case r.SpellingChecksum != 0 && r.SpellingChecksum == prev.SpellingChecksum:
		return true
	}

	r.SpellingChecksum = 0
	return !r.saysValid() || prev.isKnownValid()
}

// PredatesPolledStatus reports whether r, a valid row from a comparison, is older than a different status
// that a poll has found meanwhile. prev is the connector's previous row, or nil, and passBeforeRead is
// the last pass before the comparison began.
//
// Such a row must not replace prev. If the status ended before the next poll, the licence would seem to have
// been valid since the time of r, and its reinstatement would look like a restored database.
func (r *Row) PredatesPolledStatus(prev *Row, passBeforeRead uint64) bool {
	if prev == nil || prev.FirstSeenPass <= passBeforeRead {
		return false
	}

	return r.isKnownValid() && !prev.saysValid() && r.StatusChangedAt < prev.StatusChangedAt
}

// InheritFrom returns r with the bookkeeping that it inherits from prev, the connector's previous
// row about the licence, and reports whether r differs from prev. reconciled is the latest row with
// which the log was reconciled. Both may be nil.
//
// The bookkeeping lets replacementProblem tell a reinstatement from a restored backup:
// HighWaterMark is the latest time seen under an earlier status, and only a row with
// StatusChangedAt > HighWaterMark lifts anything. The source's time of change also moves on
// unrelated edits, such as a new address. So StatusChangedAt is frozen while the status stays the
// same, or else such an edit would make an old "valid" look new. A missing, duplicate or malformed
// row keeps the previous status and time for the same reason. An unrelated edit during a suspension
// raises HighWaterMark, or else the time of that edit would count for a later "valid" that has no
// time of its own.
func (r Row) InheritFrom(prev, reconciled *Row, pass uint64) (_ Row, changed bool) {
	if r.HasBadExpires { // the licence may have expired
		r.Flaw = max(r.Flaw, ProblemMalformed)
	}

	r.FirstSeenPass = pass
	switch {
	case prev == nil, prev.IsOrphan && !r.IsMissing:
		return r, true
	case r.IsMissing:
		return prev.asMissing(reconciled, pass), !prev.IsMissing
	}

	r.inheritExpiryTimes(prev, reconciled)
	switch {
	case r.Flaw == ProblemTwice, r.Flaw == ProblemMalformed, r.Status == prev.Status:
		r.keepStatusOf(prev)
	default:
		r.followStatusOf(prev, reconciled)
		return r, true
	}

	if r.needsLimitCheck(prev) {
		return r, true
	}

	r.FirstSeenPass = prev.FirstSeenPass
	return r, !r.hasSameDetails(prev) || !r.hasSameIdentifiers(prev)
}

// inheritExpiryTimes sets the bookkeeping that tells a renewal from a restored backup. reconciled may be
// nil. A date that was only held does not count, so that a backup still repairs a faulty UPDATE.
func (r *Row) inheritExpiryTimes(prev, reconciled *Row) {
	r.ExpiryHighWaterMark = prev.ExpiryHighWaterMark
	if r.StatedExpiry() != prev.StatedExpiry() {
		if reconciled != nil {
			r.ExpiryHighWaterMark = max(r.ExpiryHighWaterMark, reconciled.ExpiryChangedAt)
		}

		return
	}

	// An unrelated edit does not make the date newer, but it confirms a date that looked restored.
	isConfirmed := prev.HasOutdatedExpiry() && !r.HasOutdatedExpiry()
	if !isConfirmed {
		r.ExpiryChangedAt = prev.ExpiryChangedAt
	}
}

// asMissing returns what the connector stores once r has left the table. reconciled may be nil.
func (r Row) asMissing(reconciled *Row, pass uint64) Row {
	if reconciled != nil && r.expiresBefore(reconciled) {
		// The mass-change limit may have held the earlier expiry, and it does not count obsolete rows.
		r.ExpiresAt = reconciled.ExpiresAt
	}

	if !r.IsMissing { // otherwise the row keeps its pass, which a person may have confirmed
		r.FirstSeenPass = pass
	}

	r.IsMissing = true
	return r
}

// keepStatusOf sets the bookkeeping of a row that shows no new status.
func (r *Row) keepStatusOf(prev *Row) {
	r.HighWaterMark = prev.HighWaterMark
	wasEdited := r.StatusChangedAt > prev.StatusChangedAt && !r.IsUndated
	if wasEdited && r.hasLiftableStatus() {
		r.HighWaterMark = max(r.HighWaterMark, r.StatusChangedAt)
	}

	if wasEdited && r.Flaw == ProblemUnknownStatus { // a repair may keep this time, but not go back before it
		r.HighWaterMark = max(r.HighWaterMark, r.StatusChangedAt-1)
	}

	if !r.repairsChangeTimeOf(prev) {
		r.StatusChangedAt = prev.StatusChangedAt
	}

	r.Status = prev.Status
	r.IsUndated = prev.IsUndated
	r.FollowsAdverse = prev.FollowsAdverse
	r.PreviousStatus = prev.PreviousStatus
	r.LastAgreedBatch = prev.LastAgreedBatch
}

// repairsChangeTimeOf reports whether r gives the first readable time for the valid status of prev.
func (r *Row) repairsChangeTimeOf(prev *Row) bool {
	wasUnreadable := prev.HasBadChanged && prev.StatusChangedAt == UnknownChangeTime
	return wasUnreadable && r.isKnownValid() && !r.IsUndated
}

// hasLiftableStatus reports whether r shows an adverse status that a later row could lift.
func (r *Row) hasLiftableStatus() bool {
	return !r.IsStatusUnknown() && !r.saysValid() && !r.Status.IsFinal()
}

// followStatusOf sets the bookkeeping of a row whose status has changed. reconciled may be nil.
func (r *Row) followStatusOf(prev, reconciled *Row) {
	r.LastAgreedBatch = prev.LastAgreedBatch
	r.FollowsAdverse = reconciled != nil && reconciled.showsAdverseStatus()
	if prev.HasBadExpires { // the adverse status has ended at an unknown time, perhaps before an officer's
		r.FollowsAdverse = false
	}

	if r.FollowsAdverse && prev.Status == reconciled.Status { // otherwise a held status came in between
		r.PreviousStatus = reconciled.Status
	}

	// The same time may be seen again if a status word gets mapped, or if r is from a comparison that
	// began before the licence became valid.
	prevChangedAt := prev.StatusChangedAt
	predatesValid := prev.saysValid() && UnknownChangeTime < r.StatusChangedAt && r.StatusChangedAt < prevChangedAt
	if prev.Flaw.LeavesStatusUnknown() || predatesValid {
		prevChangedAt--
	}

	r.HighWaterMark = max(prev.HighWaterMark, prevChangedAt)
}

// showsAdverseStatus reports whether the table itself has shown something against the licence of r.
func (r *Row) showsAdverseStatus() bool {
	if r.HasBadExpires {
		return false // the row says valid, and has only kept the status of its predecessor
	}

	return !r.ImpliedByHigherVersion && !r.saysValid() && r.Status != statuslog.StatusOther
}

// needsLimitCheck reports whether the mass-change limit must see r, although it has the status of prev.
func (r *Row) needsLimitCheck(prev *Row) bool {
	if r.defect() != prev.defect() || r.HasUnlistedSigner() != prev.HasUnlistedSigner() {
		return true
	}

	if r.IsUnnamed() && r.SpellingChecksum > prev.SpellingChecksum {
		return true // more rows name no licence
	}

	return r.saysValid() && r.ExpiresAt != prev.ExpiresAt
}

// expiresBefore reports whether r has an expiry date, and other has a later one or none.
func (r *Row) expiresBefore(other *Row) bool {
	return !r.ExpiresAt.IsZero() && (other.ExpiresAt.IsZero() || other.ExpiresAt > r.ExpiresAt)
}

// hasSameDetails reports whether two rows with the same status also agree on its details.
func (r *Row) hasSameDetails(other *Row) bool {
	return r.EffectiveAt == other.EffectiveAt &&
		r.ExpiresAt == other.ExpiresAt &&
		r.ExpiryChangedAt == other.ExpiryChangedAt &&
		r.IsPermanent == other.IsPermanent &&
		r.IsStopped == other.IsStopped &&
		r.Reason == other.Reason &&
		r.HasBadEffective == other.HasBadEffective &&
		r.HasBadChanged == other.HasBadChanged &&
		r.HasBadExpires == other.HasBadExpires &&
		r.HighWaterMark == other.HighWaterMark &&
		r.AffirmsFile == other.AffirmsFile &&
		r.HasLinkedFile == other.HasLinkedFile
}

// hasSameIdentifiers reports whether two rows refer to the licence by the same names.
func (r *Row) hasSameIdentifiers(other *Row) bool {
	return r.SpellingChecksum == other.SpellingChecksum &&
		r.HasEmptyName == other.HasEmptyName &&
		r.Version == other.Version &&
		r.RangeDigest == other.RangeDigest &&
		r.ReplacedKeySubject == other.ReplacedKeySubject &&
		r.ImpliedByHigherVersion == other.ImpliedByHigherVersion &&
		slices.Equal(r.Subjects, other.Subjects) &&
		slices.Equal(r.VersionSubjects, other.VersionSubjects) &&
		slices.Equal(r.LicenceSubjects, other.LicenceSubjects)
}
