package rules

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/restate"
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

// affirmationEvent returns the event that affirms the file of a valid row, or changes its expiry or
// its licence. It returns nil if the log needs none.
func (v *View) affirmationEvent(r *Row, now trust.Time) (_ *statuslog.Event, problem Problem) {
	if !r.AffirmsFile || r.IsMissing {
		return nil, 0
	}

	inForce := r.Status == statuslog.StatusValid && r.EffectiveAt <= now+MaxClockSkew
	if !inForce || r.Flaw.LeavesStatusUnknown() {
		return nil, 0
	}

	affirmedRow, h := v.lastAffirmedRevision(r)
	logState := h.foldState()
	if r.keyWouldReplaceLink(h) {
		r = new(*r)
		r.LicenceSubjects = nil
	}

	event := &statuslog.Event{
		Kind:             statuslog.KindAffirmation,
		Subject:          h.subject,
		Status:           statuslog.StatusValid,
		SourceStatusCode: connectorCodePrefix,
		Expires:          r.ExpiresAt,
	}

	isNewRevision := affirmedRow.Key != r.Key
	if isNewRevision {
		event.Subject = r.AllSubjects()[0]
		event.Licence = logState.Licence
	}

	if r.LicenceSubjects != nil {
		licenceSubject := r.LicenceSubjects[0]
		if len(r.LicenceSubjects) > 1 { // the lookup is slow, because it reads the store out of order
			licence := v.historyOf(statuslog.KindCredential, r.LicenceSubjects...)
			isLinked := func(e statuslog.Entry) bool { return e.Subject == *logState.Licence }
			if logState.Licence != nil && slices.ContainsFunc(licence.entries, isLinked) {
				licence.subject = *logState.Licence // statuses reach every subject that has events
			}

			licenceSubject, _ = restate.Resolve(licence.subject, licence.entries)
		}

		// A file cannot be unlinked from a different licence whose status keeps its links.
		mustKeepLinkTo := func(linkedLicence trust.Subject) bool {
			return linkedLicence != licenceSubject && !v.mayRelink(r, linkedLicence, licenceSubject)
		}
		if h.hasVoidLink(mustKeepLinkTo) {
			return nil, ProblemInDoubt
		}

		if isNewRevision && logState.Licence != nil && mustKeepLinkTo(*logState.Licence) {
			return nil, ProblemByPerson
		}

		// A regenerated file must not escape an officer's decision by gaining an identifier.
		if logState.Entry == nil && !r.ReplacedKeySubject.IsZero() && mustKeepLinkTo(r.ReplacedKeySubject) {
			return nil, ProblemByPerson
		}

		needsRelink := logState.Licence != nil && (*logState.Licence != licenceSubject || logState.VoidLinkEntry != nil)
		if logState.Licence == nil || (needsRelink && !mustKeepLinkTo(*logState.Licence)) {
			event.Licence = &licenceSubject
		} else if needsRelink && statement.HasFinalStatus(v.History(statuslog.KindCredential, *logState.Licence)) {
			problem = ProblemByPerson
		}
	}

	expiryInDoubt := v.hasVoidExpiryByPerson(affirmedRow, h, now) ||
		(r.IsExpiryUnknown() && logState.VoidExpiryEntry != nil)
	linkInDoubt := r.LicenceSubjects == nil && logState.VoidLinkEntry != nil
	if isNewRevision && (expiryInDoubt || linkInDoubt) { // a new revision cannot inherit a doubt, so it waits
		return nil, ProblemInDoubt
	}

	if expiryInDoubt {
		return reduceToLink(event, h, logState), ProblemInDoubt
	}

	affirmedByPerson := logState.Entry != nil && !isFromConnector(logState.Entry)
	if v.isShortenedByPerson(affirmedRow, logState.Entry, now) {
		event.Expires = logState.Expires
		event.SourceStatusCode = ""
		problem = expiryConflict(r, logState, now)
	} else if affirmedByPerson && r.IsExpiryUnknown() {
		// The date remains attributed to a person, because the table has not shown it.
		event.Expires = logState.Expires
		event.SourceStatusCode = ""
	} else if r.IsExpiryUnknown() {
		event.Expires = logState.Expires
	}

	voidExpiry := voidExpiryToReplace(r, h, logState, now)
	sameExpiry := logState.Expires == event.Expires && voidExpiry == nil
	bothExpired := hasExpired(logState.Expires, now) && hasExpired(event.Expires, now)

	// A file with a row must lose the mark unlisted, or else it would stay valid if the row disappeared.
	upToDate := event.Licence == nil && (sameExpiry || bothExpired) && !isMarkedUnlisted(logState.Entry)
	isFirstAffirmation := logState.Entry == nil || isNewRevision

	switch {
	case isFirstAffirmation && r.Flaw >= ProblemBadTime:
		// A first affirmation needs an intact file, a licence and an expiry date.
		return nil, problem
	case isFirstAffirmation:
		event.Effective = min(cmp.Or(r.EffectiveAt, now), now)
		if hasExpired(event.Expires, now) {
			event.Effective = min(event.Effective, event.Expires-1)
		}
	case upToDate, h.freeSlots() < 1:
		if logState.ApplyExpiry(now).Status == statuslog.StatusInDoubt || logState.VoidLinkEntry != nil {
			problem = cmp.Or(problem, ProblemInDoubt)
		}

		return nil, problem
	case bothExpired && logState.DoubtEntry() == nil:
		// Only the link is new. An affirmation from now on would make the file valid for a second.
		event.Effective = h.lastExpiryEntry().Effective
		event.Expires = logState.Expires
	default:
		event.Effective = max(now, logState.Since, cmp.Or(voidExpiry, logState.Entry).Effective)
		if hasExpired(event.Expires, now) { // an event cannot expire before it takes effect
			event.Expires = event.Effective + 1
		}
	}

	if event.Expires.IsZero() && (!r.IsExpiryUnknown() || logState.StatedExpiry() == statuslog.NoExpiry) {
		event.Expires = statuslog.NoExpiry
	}

	return event, problem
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
