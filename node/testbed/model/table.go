package model

import (
	"errors"
	"slices"
)

// A Row is what an authority's own table says about a licence: see docs/issue/database.md.
type Row struct {
	Status    string // a status, another word, or empty if the row was deleted
	ChangedAt int64
	Expires   int64 // 0 if the row states no expiry; for a deleted row, its latest expiry that has passed

	// HasUnreadableExpiry is set if the row has a date that cannot be read. Expires is then 0.
	HasUnreadableExpiry bool

	Effective      int64 // when an adverse status began, which may be long before ChangedAt; 0 if it does not say
	IsLaterVersion bool  // the row is about a version above 1, whose first event has its real time
	IsMarked       bool  // the connector has made the licence indeterminate during a mass change
	IsConfirmed    bool  // a person has confirmed a mass change that includes the row
}

// CheckFromTable returns an error if a connector must not append the event f, given the licence's
// row. Call it before f is stated. It judges against the log only if no event about the licence is
// open or void. causes holds each event of the connector and, if the event is adverse,
// Row.ChangedAt of the row behind it.
//
// A row that is deleted after its expiry still makes the licence expire, unless a person has
// renewed the licence since.
func (w *World) CheckFromTable(f Fact, row Row, causes map[*Fact]int64) error {
	expiresDeletedRow := row.Status == "" &&
		row.Expires != 0 &&
		f.Status == "valid" &&
		f.Expires != 0 &&
		f.Expires <= max(row.Expires, f.EffectiveAt+1)
	if f.Status != row.Status && f.Status != "other" && !expiresDeletedRow {
		return errors.New("the row has another status")
	}

	if f.Status == "valid" && row.Status == "valid" && row.HasUnreadableExpiry {
		return errors.New("the row's expiry date is unreadable")
	}

	if f.Kind == Affirmation {
		return nil
	}

	if slices.ContainsFunc(w.facts, func(e *Fact) bool {
		return e.reaches(f.Subject) && (e.IsOpen() || e.VoidedBy != nil)
	}) {
		return nil
	}

	events := eventsUnder(f.Subject, w.facts)
	expiryEvent := lastExpiry(events)
	_, isConnectorExpiry := causes[expiryEvent]
	e := fold(events)
	isValidNow := e == nil || e.Status == "valid"
	hasMark := row.IsMarked || (e != nil && e.IsHoldMark)
	predatesStatus := e != nil && e.Status != "other" && row.ChangedAt < e.EffectiveAt
	switch {
	case expiresDeletedRow && !isConnectorExpiry && expiryEvent.EffectiveAt > row.Expires:
		return errors.New("a person has renewed the licence since the end of its deleted row")
	case f.Status == "valid" && f.Expires != 0 && f.Expires != expiryEvent.Expires && isValidNow:
		// The event is an expiry or a renewal.
	case e == nil && f.Status == "valid" && f.EffectiveAt == ListingTime:
		// The event lists the licence.
	case f.Status == "valid" && f.EffectiveAt == ListingTime && w.IsMarkedUnlisted(f.Subject):
		// The event ends that mark.
	case row.Status == "" && f.Status == "other" && f.EffectiveAt == ListingTime:
		// Without a row, the connector cannot see the events under other subject keys. This event is
		// too early to replace any of them that is adverse.
	case hasMark && (f.Status == "other" || row.IsConfirmed):
		// A defect of the row replaces the mark, or a person vouches for the row whatever its age.
	case e == nil && f.Status == "valid" && !row.IsLaterVersion, e != nil && e.Status == f.Status:
		return errors.New("that status is in force already")
	case e == nil || e.Status == "valid":
	case IsFinal(e.Status):
		return errors.New("the licence has a final status")
	case f.Status == "valid" && (predatesStatus || row.ChangedAt < causes[e]):
		return errors.New("the row is older than the status that it lifts")
	}

	return nil
}

// IsMarkedUnlisted reports whether an officer has said that no table has a file or a licence. A file's next
// affirmation ends that mark, and for a licence only a connector's valid event does.
func (w *World) IsMarkedUnlisted(name string) bool {
	if affirmation := w.LastAffirmation(name); affirmation != nil {
		return affirmation.IsUnlisted
	}

	for _, e := range slices.Backward(eventsUnder(name, w.facts)) {
		if e.IsUnlisted || (e.IsFromTable && e.Status == "valid") {
			return e.IsUnlisted
		}
	}

	return false
}

// CheckWithoutInterval returns an error unless a connector may append f for c although its authority has no
// heartbeat interval. Nothing would show that the connector has stopped, so f must make nothing valid. Call
// it before f is stated.
//
// A file that is linked to c passes without a listing. It must not outlive the licence's date, so the
// connector sends that date although it lists the licence.
func (w *World) CheckWithoutInterval(c Credential, hasLinkedFile bool, f Fact, now int64) error {
	if f.Status != "valid" {
		return nil
	}

	events := eventsUnder(f.Subject, w.facts)
	loggedExpiry := w.StatedExpiry(c)
	switch {
	case f.Kind == Event && (c.IsFile || w.StatusOf(f.Subject) != "valid"):
		return errors.New("it reinstates a licence without a heartbeat interval")
	case f.Kind == Affirmation && w.LastAffirmation(f.Subject) == nil:
		return errors.New("it affirms a file without a heartbeat interval")
	case f.Kind == Event && len(events) == 0 && !hasLinkedFile && w.HasPositiveCoverage(c.Authority, now):
		return errors.New("it lists a licence without a heartbeat interval")
	case f.Expires == 0 || !Outlasts(loggedExpiry, f.Expires):
		return errors.New("it does not bring the expiry date forward, and there is no heartbeat interval")
	}

	return nil
}

// HasPositiveCoverage reports whether an authority's licences pass only if they are listed.
func (w *World) HasPositiveCoverage(authority string, now int64) bool {
	isOtherFact := func(f *Fact) bool { return f.Kind != PositiveCoverage || f.Subject != authority }
	return isPositive(slices.DeleteFunc(slices.Clone(w.facts), isOtherFact), now)
}

// Reflects reports whether the log has what a row says against a licence, as it must after a
// connector's complete pass.
func (w *World) Reflects(n *Node, c Credential, row Row, now int64) bool {
	mayHaveExpired := row.HasUnreadableExpiry || (row.Expires != 0 && row.Expires < now)
	inForce := row.Status == "valid" && !mayHaveExpired
	// An event cannot expire before it takes effect.
	return inForce || w.HealedAnswers(n, c, ScopeStatus, now+2) != Valid
}

// OfficersStatus returns the adverse status under a name if an officer has had a part in it since the name was
// last valid, and otherwise "".
func (w *World) OfficersStatus(name string) string {
	events := eventsUnder(name, w.facts)
	decidingEvent := fold(events)
	if decidingEvent == nil || decidingEvent.Status == "valid" {
		return ""
	}

	isOfficersPenalty := func(e *Fact) bool { return !e.IsFromTable && e.Status != "valid" }
	if slices.ContainsFunc(events[max(slices.Index(events, decidingEvent), 0):], isOfficersPenalty) {
		return decidingEvent.Status
	}

	return ""
}
