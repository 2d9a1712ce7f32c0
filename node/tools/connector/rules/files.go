package rules

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// affirmedRevisions yields r, and then r as a row about each earlier revision of its file, the
// latest first. Each comes with its affirmations, and those without any are left out.
func (v *View) affirmedRevisions(r *Row) iter.Seq2[*Row, history] {
	return func(yield func(*Row, history) bool) {
		affirmations := v.historyOf(statuslog.KindAffirmation, r.AllSubjects()...)
		if affirmations.entries != nil && !yield(r, affirmations) {
			return
		}

		for subjects := range slices.Chunk(r.EarlierRangeSubjects, len(r.AllSubjects())) {
			revision := *r
			revision.Key = NewRowKey(statuslog.KindFile, subjects[len(subjects)-1])
			revision.Subjects = subjects

			h := v.historyOf(statuslog.KindAffirmation, subjects...)
			if h.entries != nil && !yield(&revision, h) {
				return
			}
		}
	}
}

// lastAffirmedRevision returns the first result of affirmedRevisions, or else r and an empty
// history. A file that is signed again starts with that revision's expiry and licence, as in
// statement.Affirmation, or else an additional signature would remove both.
func (v *View) lastAffirmedRevision(r *Row) (*Row, history) {
	for revision, h := range v.affirmedRevisions(r) {
		return revision, h
	}

	return r, history{subject: r.AllSubjects()[0]}
}

// restrictionEvent is like affirmationEvent, but for a row about an earlier revision of a file. It
// states only what statement.Terms.InheritedRestrictions allows.
func (v *View) restrictionEvent(r *Row, now trust.Time) (*statuslog.Event, Problem) {
	h := v.historyOf(statuslog.KindAffirmation, r.AllSubjects()...)
	terms := statement.TermsOf(h.entries)
	if terms == nil {
		return nil, 0
	}

	// A licence key never replaces a link.
	mayLink := r.LicenceSubjects != nil && (!r.UsesLicenceKey || terms.Licence == nil)
	takesExpiry, takesLicence := terms.InheritedRestrictions(r.ExpiresAt, mayLink, now)
	if !takesExpiry && !takesLicence {
		return nil, 0
	}

	restrictedRow := *r
	restrictedRow.AffirmsFile = true
	if !takesExpiry {
		restrictedRow.ExpiresAt = 0
		restrictedRow.IsPermanent = false
	}

	if !takesLicence {
		restrictedRow.LicenceSubjects = nil
	}

	return v.affirmationEvent(&restrictedRow, now)
}

// mayRelink reports whether the file of r may move from one licence to another without an officer.
func (v *View) mayRelink(r *Row, from, to trust.Subject) bool {
	entries := v.History(statuslog.KindCredential, from)
	if !v.HasSecondOfficer || !statement.HasFinalStatus(entries) {
		return !statement.KeepsFiles(entries)
	}

	historyOf := func(k statuslog.Kind, s trust.Subject) ([]statuslog.Entry, error) { return v.History(k, s), nil }
	relink := statement.Relink{From: from, To: to, Identifier: v.RelinkIdentifier(r)}
	follows, _ := relink.FollowsVersion(v.SubjectKeys, historyOf) // historyOf never fails
	return follows
}

// RelinkIdentifier returns the identifier of a file's licence if the file may be moving there from a
// lower version, and otherwise "".
func (v *View) RelinkIdentifier(r *Row) string {
	if _, affirmations := v.lastAffirmedRevision(r); affirmations.entries == nil {
		return ""
	}

	for _, subject := range r.LicenceSubjects {
		key := NewRowKey(statuslog.KindCredential, subject)
		if licenceRow := cmp.Or(v.Pending(key), v.Reconciled(key)); licenceRow != nil && licenceRow.Version > 1 {
			return identifier.Canonical(licenceRow.Name)
		}
	}

	return ""
}

// reduceToLink reduces the affirmation e to its link, or returns nil if the log does not need or
// accept a link. Without the link, the file would stay valid after its licence is revoked. The
// result takes effect too early to settle a void expiry: before that expiry, or else before the
// expiry that counts. It repeats the affirmation that counted at that time. If there was none, the
// result expires immediately.
func reduceToLink(e *statuslog.Event, h history, logState statuslog.State) *statuslog.Event {
	if e.Licence == nil || logState.Entry == nil || h.freeSlots() < 1 {
		return nil
	}

	effectiveAt := logState.Since
	for _, voidExpiry := range h.voidExpiries() {
		effectiveAt = min(effectiveAt, voidExpiry.Effective-1)
	}

	if effectiveAt < statuslog.MinEffectiveTime {
		effectiveAt = statuslog.MinEffectiveTime
		if effectiveAt >= h.lastExpiryEntry().Effective {
			return nil
		}
	}

	if pastState := statuslog.Fold(h.entries, effectiveAt); pastState.Entry == nil {
		e.Effective = effectiveAt
		e.Expires = effectiveAt + 1
	} else {
		e.Effective = pastState.Since
		e.Expires = pastState.StatedExpiry()
		if !isFromConnector(pastState.Entry) {
			e.SourceStatusCode = ""
		}
	}

	return e
}

// hasVoidLink reports whether h has a void link that no later link has replaced, to a subject for
// which mustKeepLinkTo is true. A link from the row would settle the void link, so the connector
// must not write one, just as if the void link still counted.
func (h *history) hasVoidLink(mustKeepLinkTo func(trust.Subject) bool) bool {
	for _, e := range slices.Backward(statuslog.UncorrectedEntries(h.entries, math.MaxInt64)) {
		if e.Licence != nil && (!e.Void || mustKeepLinkTo(*e.Licence)) {
			return e.Void
		}
	}

	return false
}

// subjectPinEvent returns the event that a licence with a file needs so that the file keeps its
// status after a new subject key, or nil.
func subjectPinEvent(r *Row, h history) *statuslog.Event {
	if !r.HasLinkedFile || len(h.entries) >= statuslog.MaxHistory-2 { // the last slots are reserved for statuses
		return nil
	}

	return statement.PinEvent(h.subject, h.foldState())
}

// keyWouldReplaceLink reports whether the file of r has a licence key, although its affirmations
// link it to a different licence. The existing link must stay, or else a revocation under that
// licence's identifier would no longer reach the file.
func (r *Row) keyWouldReplaceLink(affirmations history) bool {
	return r.UsesLicenceKey && slices.ContainsFunc(affirmations.entries, func(e statuslog.Entry) bool {
		return e.Licence != nil && !slices.Contains(r.LicenceSubjects, *e.Licence)
	})
}
