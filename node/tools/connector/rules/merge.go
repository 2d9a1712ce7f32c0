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
			cmp.Compare(a.ExpiryChangedAt, b.ExpiryChangedAt),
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
		merged.IsStopped = merged.IsStopped || group[i].IsStopped
		merged.IsPermanent = merged.IsPermanent || group[i].IsPermanent
		if compareSubjects(group[i].EarlierRangeSubjects, merged.EarlierRangeSubjects) > 0 {
			merged.EarlierRangeSubjects = group[i].EarlierRangeSubjects
		}

		if bytes.Compare(group[i].ReplacedKeySubject[:], merged.ReplacedKeySubject[:]) > 0 {
			merged.ReplacedKeySubject = group[i].ReplacedKeySubject
		}
	}

	merged.mergeFileTerms(group)

	// If the table has ended every row, no file is left to stop.
	merged.IsStopped = merged.IsStopped && slices.ContainsFunc(group, func(r Row) bool { return !r.Status.IsFinal() })

	if !merged.IsUnnamed() &&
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
		if !r.ImpliedByHigherVersion {
			hasOwnFinalStatus = hasOwnFinalStatus || r.Status.IsFinal()
			continue
		}

		isSuperseded = true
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
	if !r.isFile() || !r.saysValid() {
		return
	}

	var affirmingRow, laterRevision *Row // laterRevision is the one that expires first
	for i := range group {
		switch candidate := &group[i]; {
		case !candidate.saysValid():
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
	r.ExpiryChangedAt = affirmingRow.ExpiryChangedAt // the end of a later revision's restriction is not a restore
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
