package rules

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// MergeRows reduces all rows that a table has about one licence to a single row. If they disagree
// about the status, nothing tells which is right, so the result has the status "other" and the flaw
// ProblemTwice. The result must not depend on the order of the rows, or else an unchanged table
// would appear to change between reads.
func MergeRows(group []Row) Row {
	group = dropOverruledRows(group)
	slices.SortFunc(group, func(a, b Row) int { // any order will do if it does not depend on the order of the table
		return cmp.Or(
			cmp.Compare(a.Version, b.Version),
			cmp.Compare(a.StatusChangedAt, b.StatusChangedAt),
			cmp.Compare(a.EffectiveAt, b.EffectiveAt),
			cmp.Compare(a.ExpiresAt, b.ExpiresAt),
			cmp.Compare(a.Reason, b.Reason),
			compareSubjects(a.LicenceSubjects, b.LicenceSubjects),
			cmp.Compare(a.Flaw, b.Flaw),
		)
	})

	merged := group[len(group)-1]
	merged.SpellingChecksum = 0
	for i := range group {
		merged.SpellingChecksum += group[i].SpellingChecksum
		merged.AffirmsFile = merged.AffirmsFile || group[i].AffirmsFile
		merged.HasLinkedFile = merged.HasLinkedFile || group[i].HasLinkedFile
		merged.HasEmptyName = merged.HasEmptyName && group[i].HasEmptyName
		merged.HasBadExpires = merged.HasBadExpires || group[i].HasBadExpires
		merged.IsPermanent = merged.IsPermanent || group[i].IsPermanent
		if compareSubjects(group[i].EarlierRangeSubjects, merged.EarlierRangeSubjects) > 0 {
			merged.EarlierRangeSubjects = group[i].EarlierRangeSubjects
		}

		if bytes.Compare(group[i].ReplacedKeySubject[:], merged.ReplacedKeySubject[:]) > 0 {
			merged.ReplacedKeySubject = group[i].ReplacedKeySubject
		}
	}

	merged.mergeFileTerms(group)

	if merged.Key.Kind() != 0 &&
		slices.ContainsFunc(group, func(other Row) bool { return other.Status != merged.Status }) {
		merged.Status = statuslog.StatusOther
		merged.Flaw = ProblemTwice
		merged.StatusChangedAt = UnknownChangeTime
	}

	return merged
}

// dropOverruledRows takes the rows about one name and removes those that a higher version
// overrules. A lower version keeps only its own final status.
func dropOverruledRows(group []Row) []Row {
	if len(group) == 1 {
		return group
	}

	var isSuperseded, hasOwnFinalStatus bool
	var versionSubjects []trust.Subject // from the highest valid version above this one
	for _, r := range group {
		isSuperseded = isSuperseded || r.ImpliedByHigherVersion
		hasOwnFinalStatus = hasOwnFinalStatus || (!r.ImpliedByHigherVersion && r.Status.IsFinal())
		if !r.ImpliedByHigherVersion {
			continue
		}

		lengthOrder := len(r.VersionSubjects) - len(versionSubjects)
		if cmp.Or(lengthOrder, compareSubjects(r.VersionSubjects, versionSubjects)) > 0 {
			versionSubjects = r.VersionSubjects
		}
	}

	if isSuperseded {
		for i := range group {
			group[i].VersionSubjects = versionSubjects
		}
	}

	return slices.DeleteFunc(group, func(r Row) bool {
		if hasOwnFinalStatus {
			return r.ImpliedByHigherVersion
		}

		return isSuperseded && !r.ImpliedByHigherVersion
	})
}

func compareSubjects(a, b []trust.Subject) int {
	return slices.CompareFunc(a, b, func(a, b trust.Subject) int { return bytes.Compare(a[:], b[:]) })
}

// mergeFileTerms sets the expiry and the licence of r, the row that represents group. The group
// holds all rows about one subject, with the prevailing row last.
//
// If the source has a row for each revision of a file, an earlier revision has its own row and one
// from each later revision. Its own row states its terms, and the others may only restrict them.
func (r *Row) mergeFileTerms(group []Row) {
	if r.Key.Kind() != statuslog.KindFile || r.Status != statuslog.StatusValid {
		return
	}

	var affirmingRow, laterRevision *Row // laterRevision is the one that expires first
	for i := range group {
		switch candidate := &group[i]; {
		case candidate.Status != statuslog.StatusValid:
			continue
		case candidate.AffirmsFile:
			affirmingRow = candidate
		case laterRevision == nil || candidate.expiresBefore(laterRevision):
			laterRevision = candidate
		}
	}

	if affirmingRow == nil || laterRevision == nil {
		return
	}

	r.AffirmsFile = true
	r.EarlierRangeSubjects = affirmingRow.EarlierRangeSubjects
	r.ExpiresAt = affirmingRow.ExpiresAt
	r.IsPermanent = affirmingRow.IsPermanent && !affirmingRow.IsExpiryUnknown()
	r.Flaw = max(r.Flaw, affirmingRow.Flaw)
	r.LicenceSubjects = affirmingRow.LicenceSubjects
	r.UsesLicenceKey = affirmingRow.UsesLicenceKey

	laterNamesLicence := laterRevision.LicenceSubjects != nil && !laterRevision.UsesLicenceKey
	if affirmingRow.LicenceSubjects == nil || (affirmingRow.UsesLicenceKey && laterNamesLicence) {
		r.LicenceSubjects = laterRevision.LicenceSubjects
		r.UsesLicenceKey = laterRevision.UsesLicenceKey
	}

	if laterRevision.expiresBefore(affirmingRow) {
		r.ExpiresAt = laterRevision.ExpiresAt
		// The log may have an even earlier expiry, which restrictionEvent keeps.
		r.AffirmsFile = !affirmingRow.IsExpiryUnknown()
	}
}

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
	switch {
	case prev == nil || prev.IsMissing:
		return true
	case r.Key.Kind() == 0: // SpellingChecksum counts such rows, and only a comparison can show a decrease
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
	wasValid := prev.Status == statuslog.StatusValid && !prev.Flaw.LeavesStatusUnknown()
	return r.Status != statuslog.StatusValid || wasValid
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
	if r.HasBadExpires && !prev.wasAcceptedWithBadExpiry() { // the licence may have expired
		r.Flaw = max(r.Flaw, ProblemMalformed)
	}

	r.FirstSeenPass = pass
	switch {
	case prev == nil, prev.IsOrphan && !r.IsMissing:
		return r, true
	case r.IsMissing:
		r = *prev
		if reconciled != nil && r.expiresBefore(reconciled) {
			// The mass-change limit may have held the earlier expiry, and it does not count
			// obsolete rows.
			r.ExpiresAt = reconciled.ExpiresAt
		}

		if !prev.IsMissing { // otherwise the row keeps its pass, which a person may have confirmed
			r.FirstSeenPass = pass
			r.WasProposed = false
		}

		r.IsMissing = true
		return r, !prev.IsMissing
	case r.Flaw == ProblemTwice || r.Flaw == ProblemMalformed || r.Status == prev.Status:
		r.HighWaterMark = prev.HighWaterMark
		wasEdited := r.StatusChangedAt > prev.StatusChangedAt && !r.IsUndated
		isLiftable := r.Status != statuslog.StatusValid && !r.Status.IsFinal()
		if wasEdited && isLiftable && !r.Flaw.LeavesStatusUnknown() {
			r.HighWaterMark = max(r.HighWaterMark, r.StatusChangedAt)
		}

		r.Status = prev.Status
		r.StatusChangedAt = prev.StatusChangedAt
		r.IsUndated = prev.IsUndated
		r.FollowsAdverse = prev.FollowsAdverse
		r.LastAgreedBatch = prev.LastAgreedBatch
	default: // the status has changed
		r.HighWaterMark = max(prev.HighWaterMark, prev.StatusChangedAt)
		r.LastAgreedBatch = prev.LastAgreedBatch

		// The same time may be seen again if a status word gets mapped, or if r is from a
		// comparison that began before the licence became valid.
		predatesValid := prev.Status == statuslog.StatusValid && UnknownChangeTime < r.StatusChangedAt &&
			r.StatusChangedAt < prev.StatusChangedAt
		if prev.Flaw.LeavesStatusUnknown() || predatesValid {
			r.HighWaterMark = max(prev.HighWaterMark, prev.StatusChangedAt-1)
		}

		r.FollowsAdverse = reconciled != nil &&
			!reconciled.ImpliedByHigherVersion && // the table itself has shown nothing against this version
			reconciled.Status != statuslog.StatusValid &&
			reconciled.Status != statuslog.StatusOther
		return r, true
	}

	// The mass-change limit must see these changes, so they get the new pass.
	flawChanged := prev.IsMissing || r.Flaw != prev.Flaw
	hasMoreUnnamedRows := r.Key.Kind() == 0 && r.SpellingChecksum > prev.SpellingChecksum
	expiryEdited := r.Status == statuslog.StatusValid && r.ExpiresAt != prev.ExpiresAt
	if flawChanged || hasMoreUnnamedRows || expiryEdited {
		return r, true
	}

	r.FirstSeenPass = prev.FirstSeenPass
	r.WasProposed = prev.WasProposed
	return r, !r.hasSameDetails(prev) || !r.hasSameIdentifiers(prev)
}

// wasAcceptedWithBadExpiry reports whether r, which may be nil, is stored as release 1.0 stores a valid
// row with an unreadable expiry date. An upgrade must send nothing for an unchanged table.
func (r *Row) wasAcceptedWithBadExpiry() bool {
	if r == nil || r.Status != statuslog.StatusValid || r.Flaw.LeavesStatusUnknown() {
		return false
	}

	return r.HasBadExpires || (r.Flaw >= ProblemBadTime && r.StatedExpiry().IsZero() && !r.HasBadChanged)
}

// expiresBefore reports whether r has an expiry date, and other has a later one or none.
func (r *Row) expiresBefore(other *Row) bool {
	return !r.ExpiresAt.IsZero() && (other.ExpiresAt.IsZero() || other.ExpiresAt > r.ExpiresAt)
}

// hasSameDetails reports whether two rows with the same status also agree on its details.
func (r *Row) hasSameDetails(other *Row) bool {
	return r.EffectiveAt == other.EffectiveAt &&
		r.ExpiresAt == other.ExpiresAt &&
		r.IsPermanent == other.IsPermanent &&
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
