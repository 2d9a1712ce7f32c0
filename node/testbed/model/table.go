package model

import (
	"errors"
	"slices"
)

// A Row is what an authority's own table says about a licence: see docs/issue/database.md.
type Row struct {
	Status  string // a status, another word, or empty if the row was deleted
	Changed int64
	Expires int64 // 0 if it states no end; of a deleted row, its latest end that has passed

	Effective int64 // when an adverse status began, which may be long before Changed; 0 if it does not say
	Later     bool  // it is about a version above 1, which needs an event even if it is valid
}

// FromTable returns an error if a connector must not append the event f, given the licence's row. Call
// it before f is stated. It judges against the log only if no event about the licence is open or void.
// causes has each event of the connector and, if that is adverse, Row.Changed of the row behind it.
//
// A row that is deleted after its end still ends the licence, unless a person has renewed that since.
func (w *World) FromTable(f Fact, row Row, causes map[*Fact]int64) error {
	ends := row.Status == "" &&
		row.Expires != 0 &&
		f.Status == "valid" &&
		f.Expires != 0 &&
		f.Expires <= max(row.Expires, f.Since+1)
	if f.Status != row.Status && f.Status != "other" && !ends {
		return errors.New("the row has another status")
	}

	if f.Kind == Affirmation {
		return nil
	}

	if slices.ContainsFunc(w.facts, func(e *Fact) bool {
		return e.reaches(f.About) && (e.Open() || e.VoidedBy != nil)
	}) {
		return nil
	}

	events := eventsUnder(f.About, w.facts)
	end := lastEnd(events)
	_, ownEnd := causes[end]
	switch e := fold(events); {
	case ends && !ownEnd && end.Since > row.Expires:
		return errors.New("a person has renewed the licence since the end of its deleted row")
	case f.Status == "valid" && f.Expires != 0 && f.Expires != end.Expires && (e == nil || e.Status == "valid"):
		// an end or a renewal
	case e == nil && f.Status == "valid" && !row.Later, e != nil && e.Status == f.Status:
		return errors.New("that status is in force already")
	case e == nil || e.Status == "valid":
	case Final(e.Status):
		return errors.New("the licence has a final status")
	case f.Status == "valid" && ((e.Status != "other" && row.Changed < e.Since) || row.Changed < causes[e]):
		return errors.New("the row is older than the status that it lifts")
	}

	return nil
}

// Reflects reports whether the log has what a row says against a licence, as it must after a
// connector's complete pass.
func (w *World) Reflects(n *Node, c Credential, row Row, now int64) bool {
	inForce := row.Status == "valid" && (row.Expires == 0 || row.Expires >= now)
	return inForce || w.Healed(n, c, Status, now+2) != Valid // an event cannot end before it begins
}
