package rules

import (
	"cmp"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/restate"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An affirmer decides on the affirmation of one valid row's file.
type affirmer struct {
	view *View
	row  *Row
	now  trust.Time

	// These describe the file's last affirmed revision; see View.lastAffirmedRevision.
	revision     *Row
	affirmations history
	logState     statuslog.State
}

// affirmationEvent returns the event that affirms the file of a valid row, or changes its expiry or
// its licence. It returns nil if the log needs none.
func (v *View) affirmationEvent(r *Row, now trust.Time) (*statuslog.Event, Problem) {
	if !r.AffirmsFile || r.desiredStatus() != statuslog.StatusValid || !r.hasTakenEffect(now) {
		return nil, 0
	}

	a := affirmer{view: v, row: r, now: now}
	a.revision, a.affirmations = v.lastAffirmedRevision(r)
	a.logState = a.affirmations.foldState()

	licence := a.desiredLicence()
	if problem := a.checkLicence(licence); problem != 0 {
		return nil, problem
	}

	link, problem := a.decideLink(licence)
	event := a.newEvent(link)
	if a.isExpiryInDoubt() {
		if a.isNewRevision() {
			return nil, ProblemInDoubt // a new revision cannot inherit a doubt, so it waits
		}

		return reduceToLink(event, a.affirmations, a.logState), ProblemInDoubt
	}

	switch {
	case v.isShortenedByPerson(a.revision, a.logState.Entry, now):
		a.keepLoggedExpiry(event)
		problem = expiryConflict(r, a.logState, now)
	case r.isRestoredExtension(a.logState, now):
		a.keepLoggedExpiry(event)
		problem = ProblemOlder
	case r.IsExpiryUnknown():
		a.keepLoggedExpiry(event)
	}

	switch {
	case a.isFirst() && r.Flaw.leavesTermsUnknown():
		return nil, problem // a first affirmation needs an intact file, a licence and an expiry date
	case a.isFirst():
		a.setFirstTimes(event)
	case a.isUpToDate(event), a.affirmations.freeSlots() < 1:
		return nil, cmp.Or(problem, a.remainingDoubt())
	default:
		a.setLaterTimes(event)
	}

	if event.Expires.IsZero() && a.isExpiryStated() {
		event.Expires = statuslog.NoExpiry
	}

	return event, problem
}

// isNewRevision reports whether only an earlier revision of the row's file is affirmed.
func (a *affirmer) isNewRevision() bool { return a.revision.Key != a.row.Key }

// isFirst reports whether the row's own revision has no affirmation yet.
func (a *affirmer) isFirst() bool { return a.logState.Entry == nil || a.isNewRevision() }

// desiredLicence returns the subject to which the row would link its file, or nil.
func (a *affirmer) desiredLicence() *trust.Subject {
	subjects := a.row.LicenceSubjects
	if subjects == nil || a.row.keyWouldReplaceLink(a.affirmations) {
		return nil
	}

	if len(subjects) == 1 { // the lookup below is slow, because it reads the store out of order
		return new(subjects[0])
	}

	licence := a.view.historyOf(statuslog.KindCredential, subjects...)
	linked := a.logState.Licence
	isLinked := func(e statuslog.Entry) bool { return e.Subject == *linked }
	if linked != nil && slices.ContainsFunc(licence.entries, isLinked) {
		licence.subject = *linked // statuses reach every subject that has events
	}

	subject, _ := restate.Resolve(licence.subject, licence.entries)
	return &subject
}

// checkLicence returns a problem if an affirmation under licence, which may be nil, would let the file
// escape a different licence's status. Otherwise it returns 0.
func (a *affirmer) checkLicence(licence *trust.Subject) Problem {
	if licence == nil {
		if a.isNewRevision() && a.logState.VoidLinkEntry != nil {
			return ProblemInDoubt // a new revision cannot inherit a doubt, so it waits
		}

		return 0
	}

	mustKeepLinkTo := func(linked trust.Subject) bool {
		return linked != *licence && !a.view.mayRelink(a.row, linked, *licence)
	}

	switch key := a.row.ReplacedKeySubject; {
	case a.affirmations.hasVoidLink(mustKeepLinkTo):
		return ProblemInDoubt
	case a.isNewRevision() && a.logState.Licence != nil && mustKeepLinkTo(*a.logState.Licence):
		return ProblemByPerson // the file was sealed again under a different identifier
	case a.logState.Entry == nil && !key.IsZero() && mustKeepLinkTo(key):
		return ProblemByPerson // the file was regenerated, and has gained an identifier
	}

	return 0
}

// decideLink returns the link that the affirmation must state, or nil if the logged one stays.
func (a *affirmer) decideLink(licence *trust.Subject) (*trust.Subject, Problem) {
	switch linked := a.logState.Licence; {
	case licence == nil, linked == nil:
		return licence, 0
	case *linked == *licence && a.logState.VoidLinkEntry != nil:
		return licence, 0 // repeating the link settles the void one
	case *linked == *licence:
		return nil, 0
	case a.view.mayRelink(a.row, *linked, *licence):
		return licence, 0
	case statement.HasFinalStatus(a.view.History(statuslog.KindCredential, *linked)):
		return nil, ProblemByPerson // only an officer may move the file
	}

	return nil, 0 // the file moves once its licence is reinstated
}

// newEvent returns an affirmation with the row's expiry date, and without an effective time.
func (a *affirmer) newEvent(link *trust.Subject) *statuslog.Event {
	e := &statuslog.Event{
		Kind:             statuslog.KindAffirmation,
		Subject:          a.affirmations.subject,
		Status:           statuslog.StatusValid,
		SourceStatusCode: connectorCodePrefix,
		Expires:          a.row.ExpiresAt,
		Licence:          link,
	}
	if a.isNewRevision() {
		e.Subject = a.row.AllSubjects()[0]
		e.Licence = cmp.Or(link, a.logState.Licence)
	}

	return e
}

// isExpiryInDoubt reports whether the file has a void expiry date that the row cannot settle.
func (a *affirmer) isExpiryInDoubt() bool {
	if a.view.hasVoidExpiryByPerson(a.revision, a.affirmations, a.now) {
		return true
	}

	return a.row.IsExpiryUnknown() && a.logState.VoidExpiryEntry != nil
}

// isExpiryStated reports whether the absence of a date means permanent, and not unknown.
func (a *affirmer) isExpiryStated() bool {
	return !a.row.IsExpiryUnknown() || a.logState.StatedExpiry() == statuslog.NoExpiry
}

// keepLoggedExpiry makes e repeat the date in the log. A person's date remains attributed to a person,
// because the table has not shown it.
func (a *affirmer) keepLoggedExpiry(e *statuslog.Event) {
	e.Expires = a.logState.Expires
	if isByPerson(a.logState.Entry) {
		e.SourceStatusCode = ""
	}
}

// staysExpired reports whether the file has expired both with and without e.
func (a *affirmer) staysExpired(e *statuslog.Event) bool {
	return hasExpired(a.logState.Expires, a.now) && hasExpired(e.Expires, a.now)
}

// isUpToDate reports whether e would add nothing to the file's affirmations.
func (a *affirmer) isUpToDate(e *statuslog.Event) bool {
	switch {
	case e.Licence != nil:
		return false
	case isMarkedUnlisted(a.logState.Entry):
		return false // with that mark, the file would stay valid if its row disappeared
	case a.staysExpired(e):
		return true
	}

	return e.Expires == a.logState.Expires && voidExpiryToReplace(a.affirmations, a.logState, a.now) == nil
}

// remainingDoubt returns ProblemInDoubt if the file is in doubt without a new affirmation, or else 0.
func (a *affirmer) remainingDoubt() Problem {
	if a.logState.ApplyExpiry(a.now).Status == statuslog.StatusInDoubt || a.logState.VoidLinkEntry != nil {
		return ProblemInDoubt
	}

	return 0
}

// setFirstTimes makes the first affirmation of a revision take effect when its row does.
func (a *affirmer) setFirstTimes(e *statuslog.Event) {
	e.Effective = min(cmp.Or(a.row.EffectiveAt, a.now), a.now)
	if hasExpired(e.Expires, a.now) { // an event cannot expire before it takes effect
		e.Effective = min(e.Effective, e.Expires-1)
	}
}

// setLaterTimes makes e take effect late enough to replace the revision's earlier affirmations.
func (a *affirmer) setLaterTimes(e *statuslog.Event) {
	if a.staysExpired(e) && a.logState.DoubtEntry() == nil {
		// Only the link is new. An affirmation from now on would make the file valid for a second.
		e.Effective = a.affirmations.lastExpiryEntry().Effective
		e.Expires = a.logState.Expires
		return
	}

	replacedEntry := cmp.Or(voidExpiryToReplace(a.affirmations, a.logState, a.now), a.logState.Entry)
	e.Effective = max(a.now, a.logState.Since, replacedEntry.Effective)
	if hasExpired(e.Expires, a.now) { // an event cannot expire before it takes effect
		e.Expires = e.Effective + 1
	}
}
