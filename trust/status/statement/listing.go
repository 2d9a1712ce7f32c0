package statement

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A Licence is the licence that an affirmed credential shows by its identifier or its handle.
type Licence struct {
	Issuance Statement         // see NewIssuance
	Subject  trust.Subject     // the subject that the authority uses for the licence
	History  []statuslog.Entry // the authority's events about the licence, in log order

	// HasDatedCopy is true if another credential in the same request shows this licence, and states
	// an expiry date.
	HasDatedCopy bool
}

// A Listing is what the affirmation of a credential means for its licence.
type Listing struct {
	// Events list the licence, set its expiry date and supersede its lower versions, as far as the
	// log does not do so already. They do not include the issuance.
	Events []statuslog.Event
	// ExpiresAt is the credential's expiry date after the events. It is zero unless the licence then
	// has the status valid.
	ExpiresAt trust.Time
	// Obstacle is the warning that says why the credential will not be valid although nothing has
	// been stated against its licence, or "".
	Obstacle string
	// Warnings are the other things that the officer must be told.
	Warnings []string
}

// The warnings about a licence that an affirmation does not put in force.
const (
	WarnNeedsRow         = "the licence is not listed, so it stays indeterminate; add its row to the connector's table, or affirm it as unlisted (--unlisted) if no table has it"
	WarnNotStarted       = "this version takes effect later, so it is not listed yet and the lower versions stay in force; once it has taken effect, affirm it again"
	WarnLogExpiryApplies = "the status log has an earlier expiry date for this licence, and that date applies; if the licence was renewed, affirm this file by itself with its expiry date"
	WarnStatusRemains    = "the licence is not in force, and an affirmation does not change its status"
)

// ErrDatedCopyInBulk is returned if an affirmation of many files would give a date to a licence that
// is listed through a credential with a date of its own. That credential may be a renewal.
var ErrDatedCopyInBulk = trust.Refuse(trust.Contradiction,
	"another file of this licence states its own expiry date, and a date for this file would apply to both; to set that date, affirm this file by itself")

// ErrExpiryWhileStopped is returned for a new expiry date of a licence that has to be reinstated first.
var ErrExpiryWhileStopped = trust.Refuse(trust.Contradiction,
	"the licence is not in force, so its expiry date was not changed; reinstate it first")

// OwnExpiry returns the earliest expiry date that cred states for its licence, statuslog.NoExpiry if
// it states that the licence is permanent, and otherwise zero. See rule V10 of docs/spec.md.
func OwnExpiry(cred *credential.Credential) trust.Time {
	var expiresAt trust.Time
	if !cred.IsPresentation { // a presentation code's expiry applies to the code, not to the licence
		_, expiresAt = cred.Period()
	}

	isPermanent := cred.SealedDocument == nil || (cred.Tags != nil && cred.Tags.IsPermanent())
	isUnreadable := false
	for _, claim := range cred.Fields {
		if fields.Lookup(claim.Name) != fields.ExpiryDate {
			continue
		}

		date, ok := fields.ParseExpiry(claim.Value, trust.ChinaZone)
		expiresAt = earlierExpiry(expiresAt, date)
		isPermanent = isPermanent || fields.IsPermanent(claim.Value)
		isUnreadable = isUnreadable || (!ok && cred.SealedDocument != nil)
	}

	if expiresAt.IsZero() && isPermanent && !isUnreadable {
		return statuslog.NoExpiry
	}

	return expiresAt
}

// earlierExpiry returns the earlier of two dates, ignoring one that is zero.
func earlierExpiry(a, b trust.Time) trust.Time { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// List returns the events with which the affirmation lists a licence. a.FileExpiresAt must be the
// credential's OwnExpiry. a.EffectiveAt and a.Identifier are ignored.
//
// The events lift no status, except a connector's report that the licence has no row. A version that a
// lower one puts in doubt is not listed, because any event would end the doubt. The credential's own
// date is not copied to the log, where it would also end a renewal that has the same identifier.
//
// Refusals, with the code trust.Contradiction: ErrMissingFromTable, ErrUnlistedInBulk,
// ErrExpiryRequired, ErrDatedCopyInBulk, ErrDoubtInBulk, ErrExpiryInTable and ErrExpiryWhileStopped. Others
// come from Expand.
func (a Affirmation) List(licence Licence, log Log, now trust.Time) (listing Listing, _ error) {
	events, warnings, err := Expand([]Statement{licence.Issuance}, log, now)
	if err != nil {
		return listing, err
	}

	state := statuslog.Fold(licence.History, math.MaxInt64)
	listing.Events = events[1:]
	listing.Warnings = slices.DeleteFunc(slices.Clone(warnings), func(w string) bool { return w == WarnDoubtRemains })

	// A report of a missing row is the first event of its version, and so hides a doubt from Expand.
	isInDoubt := slices.Contains(warnings, WarnDoubtRemains)
	if isOnlyMissingFromTable(state) && startsAsMissing(licence.History) {
		doubtSource, err := FindDoubtSource(licence.Issuance.Identifier, newLookupFunc(log))
		if err != nil {
			return Listing{}, err
		}

		if isInDoubt = doubtSource.Version > 0; isInDoubt {
			listing.Events = nil
		}
	}

	// Expand pins a new version exactly if that version may have its first event.
	isPin := func(e statuslog.Event) bool { return e == *PinEvent(licence.Subject, statuslog.State{}) }
	isNewVersion := state.Entry == nil && LicenceVersion(licence.Issuance.Identifier) > 1
	switch {
	case isInDoubt:
		listing.Obstacle = WarnDoubtRemains
		return listing, nil
	case isNewVersion && !slices.ContainsFunc(listing.Events, isPin):
		listing.Obstacle = WarnNotStarted
		return listing, nil
	case isAdverse(state.Status) && !isOnlyMissingFromTable(state):
		givesNewDate := !a.InBulk && !a.ExpiresAt.IsZero() && a.ExpiresAt != state.StatedExpiry()
		if givesNewDate && !state.IsFinal {
			return Listing{}, ErrExpiryWhileStopped
		}

		listing.Warnings = append(listing.Warnings, WarnStatusRemains)
		return listing, nil
	case IsUnstated(state) && a.HasSource && !a.IsAbsentFromTables:
		listing.Obstacle = WarnNeedsRow
		return listing, nil
	}

	newExpiry, err := a.resolveLicenceExpiry(licence, state, now)
	if err != nil {
		return Listing{}, err
	}

	ownEvents, err := a.licenceEvents(licence, state, newExpiry, now)
	if err != nil {
		return Listing{}, err
	}

	listing.Events = append(ownEvents, slices.DeleteFunc(listing.Events, isPin)...) // a listing is a first event too
	loggedExpiry := cmp.Or(newExpiry, state.StatedExpiry())
	listing.ExpiresAt = a.capAtFileExpiry(loggedExpiry)
	if newExpiry.IsZero() && listing.ExpiresAt < a.FileExpiresAt {
		listing.Warnings = append(listing.Warnings, WarnLogExpiryApplies)
	}

	if !a.InBulk || !newExpiry.IsZero() {
		listing.Warnings = append(listing.Warnings, a.Warnings(now)...)
	}

	return listing, nil
}

// isOnlyMissingFromTable reports whether nothing is stated against a licence, except that a connector
// has found no row.
func isOnlyMissingFromTable(state statuslog.State) bool {
	return isMissingRowReport(state) && !state.HasSeveralCauses
}

// startsAsMissing reports whether the first event about a licence is a connector's report that its row has gone.
func startsAsMissing(history []statuslog.Entry) bool {
	return len(history) > 0 && isMissingRowReport(statuslog.Fold(history[:1], math.MaxInt64))
}

// resolveLicenceExpiry returns the expiry date that the affirmation writes to the log, or zero for none.
func (a Affirmation) resolveLicenceExpiry(licence Licence, state statuslog.State, now trust.Time) (trust.Time, error) {
	loggedExpiry := state.StatedExpiry()
	isDateUnknown := loggedExpiry.IsZero() && a.FileExpiresAt.IsZero()
	switch {
	case isDateUnknown && a.ExpiresAt.IsZero():
		return 0, ErrExpiryRequired
	case isDateUnknown && a.InBulk:
		return a.ExpiresAt, checkFirstExpiryInBulk(a.ExpiresAt, licence, state)
	case a.InBulk, a.ExpiresAt.IsZero():
		return 0, nil
	}

	newExpiry := a.capAtFileExpiry(a.ExpiresAt)
	if newExpiry == a.FileExpiresAt && newExpiry <= cmp.Or(loggedExpiry, statuslog.NoExpiry) {
		return 0, nil // the credential's own date applies already, and the log's may be that of a renewal
	}

	// Two dates that have both passed count as equal, because expiryEvent may have moved the logged date.
	isUnchanged := newExpiry == loggedExpiry || (!loggedExpiry.IsZero() && max(newExpiry, loggedExpiry) <= now)
	if isUnchanged && state.DoubtEntry() == nil {
		return 0, nil
	}

	isManagedByConnector := state.ExpiryEntry != nil && IsFromConnector(state.ExpiryEntry.SourceStatusCode) &&
		!IsMarkedUnlisted(licence.History)
	if isManagedByConnector && !a.IsAbsentFromTables {
		return 0, ErrExpiryInTable
	}

	return newExpiry, nil
}

// checkFirstExpiryInBulk refuses a date that was given for many files, if it may be wrong for this licence.
func checkFirstExpiryInBulk(expiresAt trust.Time, licence Licence, state statuslog.State) error {
	if voidEntry := state.VoidExpiryEntry; voidEntry != nil && voidEntry.Expires < expiresAt {
		return ErrDoubtInBulk
	}

	// The licence has no date in the log, so a person can have listed it only by a credential that has one.
	isListingByPerson := func(e statuslog.Entry) bool {
		return !e.Void && IsListing(&e.Event) && !IsFromConnector(e.SourceStatusCode)
	}
	hasDatedCopy := licence.HasDatedCopy || slices.ContainsFunc(licence.History, isListingByPerson)
	if hasDatedCopy && expiresAt != statuslog.NoExpiry {
		return ErrDatedCopyInBulk
	}

	return nil
}

// licenceEvents returns the events about a licence that is valid, unstated or missing from its table.
// newExpiry is zero if the date in the log stays.
func (a Affirmation) licenceEvents(
	licence Licence,
	state statuslog.State,
	newExpiry, now trust.Time,
) (events []statuslog.Event, _ error) {
	isMissing := isMissingRowReport(state)
	addsMark := a.IsAbsentFromTables && !IsMarkedUnlisted(licence.History)
	wasInTable := slices.ContainsFunc(licence.History, isValidInTable) || startsAsMissing(licence.History)
	switch {
	case isMissing && !a.IsAbsentFromTables:
		return nil, ErrMissingFromTable
	case addsMark && a.InBulk && wasInTable:
		return nil, ErrUnlistedInBulk
	}

	event := statuslog.Event{Kind: statuslog.KindCredential, Subject: licence.Subject, Status: statuslog.StatusValid}
	if a.IsAbsentFromTables {
		event.SourceStatusCode = UnlistedStatusCode
	}

	if !newExpiry.IsZero() {
		events = append(events, expiryEvent(event, newExpiry, state, now))
	}

	// Only an event that takes effect now ends the connector's report.
	if isMissing && (len(events) == 0 || !events[0].Effective.IsZero()) {
		events = append(events, event)
	}

	if len(events) == 0 && (IsUnstated(state) || addsMark) {
		event.Effective = statuslog.MinEffectiveTime
		events = append(events, event)
	}

	return events, nil
}

// expiryEvent completes a valid event so that it gives a licence the date expiresAt. The event takes
// effect as early as rule L9 allows, so that it cannot lift a suspension that is recorded meanwhile.
// Only a renewal takes effect now.
func expiryEvent(event statuslog.Event, expiresAt trust.Time, state statuslog.State, now trust.Time) statuslog.Event {
	event.Expires = expiresAt
	isRenewal := state.ExpiryEntry != nil && expiresAt > state.ExpiryEntry.Expires
	if (isRenewal || state.DoubtEntry() != nil) && expiresAt > now && state.Entry != nil {
		return event
	}

	event.Effective = statuslog.MinEffectiveTime
	if state.ExpiryEntry != nil {
		event.Effective = state.ExpiryEntry.Effective
	}

	event.Expires = max(expiresAt, event.Effective+1) // an event cannot expire before it takes effect
	return event
}

// isValidInTable reports whether e is a connector's statement that a row is valid.
func isValidInTable(e statuslog.Entry) bool {
	return !e.Void && e.Status == statuslog.StatusValid && IsFromConnector(e.SourceStatusCode)
}

// IsMarkedUnlisted reports whether an officer has stated that no table has a licence, and no connector
// has found a valid row since. An adverse status does not end the mark.
func IsMarkedUnlisted(history []statuslog.Entry) bool {
	for _, e := range slices.Backward(history) {
		if isValidInTable(e) {
			return false
		}

		if !e.Void && e.SourceStatusCode == UnlistedStatusCode {
			return true
		}
	}

	return false
}
