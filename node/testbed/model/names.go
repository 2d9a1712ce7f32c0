package model

import (
	"cmp"
	"slices"
)

// A licence's identifier and its handle are one name here. Each version has a name of its own, and
// so has a file. See rule V11 of docs/spec.md and docs/formats/writers.md.

// reaches reports whether f is an event about the licence or file with this name, or implies one.
func (f *Fact) reaches(name string) bool {
	return (f.About == name && f.Kind == Event) ||
		slices.Contains(f.Supersedes, name) ||
		(name != "" && f.PassesTo == name)
}

// eventsUnder returns the events that the facts state or imply under a name. A licence with a final
// status gets no implied event, except that a valid version still supersedes it once.
func eventsUnder(name string, facts []*Fact) (events []*Fact) {
	for _, f := range facts {
		if !f.reaches(name) {
			continue
		}

		switch e := fold(events); {
		case f.About == name:
			events = append(events, f)
		case e != nil && Final(e.Status):
			if cmp.Or(f.Asked, f.Status) == "valid" && e.Status != "superseded" && countFinal(events) == 1 {
				events = append(events, &Fact{Status: "superseded", Since: max(f.Since, e.Since)})
			}
		case f.PassesTo == name:
			events = append(events, &Fact{Status: f.Status, Since: f.Since})
		default:
			events = append(events, &Fact{Status: "superseded", Since: f.Since})
		}
	}

	return events
}

// countFinal returns the number of final events that no correction has reversed.
func countFinal(events []*Fact) (n int) {
	for _, e := range events {
		if Final(e.Status) && !slices.ContainsFunc(events, func(later *Fact) bool { return later.Corrects == e }) {
			n++
		}
	}

	return n
}

// StaysSuperseded reports whether the correction of the event wrong must leave its licence
// superseded. higher has the versions above it, the lowest first. certain is false if that depends
// on an event which the log may lack.
func (w *World) StaysSuperseded(wrong *Fact, higher []string) (stays, certain bool) {
	for _, f := range slices.Concat(w.facts, w.doubted) {
		uncertain := f.Open() || f.VoidedBy != nil || slices.Contains(w.doubted, f)
		if uncertain && (f.reaches(wrong.About) || slices.ContainsFunc(higher, f.reaches)) {
			return false, false
		}
	}

	undoesReplacement := wrong.Status == "superseded" && fold(eventsUnder(wrong.About, w.facts)) == wrong
	for _, name := range higher {
		e := fold(eventsUnder(name, w.facts))
		if e == nil || e.Status == "not-active" {
			break
		}

		stays = !undoesReplacement || !Final(e.Status)
	}

	return stays, true
}

// Restored reports whether a person has undone the replacement of the version lower by higher, by a
// correction after higher got a final status.
func (w *World) Restored(lower, higher string) bool {
	for i, f := range w.facts {
		undoes := f.About == lower && f.Corrects != nil && f.Corrects.Status == "superseded" && !Final(f.Status)
		if undoes && countFinal(eventsUnder(higher, w.facts[:i])) > 0 {
			return true
		}
	}

	return false
}

// judgeUnstated judges a licence without events by the nearest lower version that has some.
func judgeUnstated(c Credential, facts []*Fact) Answer {
	for _, name := range c.Lower {
		switch e := fold(eventsUnder(name, facts)); {
		case e == nil:
		case e.Status == "suspended", e.Status == "revoked", e.Status == "rescinded":
			return Unknown
		default:
			return Valid
		}
	}

	return Valid
}

// SeenIn returns c as the endpoint of a statement sees it.
func (c Credential) SeenIn(s Statement) Credential {
	if s.NoIdentifier {
		c.Lower = nil
	}

	return c
}

// judgeNames judges the events about c. A file also has the status of its licence, if the reader
// has an affirmation that names it.
func judgeNames(c Credential, facts []*Fact, now int64) Answer {
	events := eventsUnder(c.Licence, facts)
	a := judgeEvents(events, now)
	if len(events) == 0 {
		a = judgeUnstated(c, facts)
	}

	if affirmation := lastAffirmation(c.Licence, facts); affirmation != nil {
		a = worst(a, judgeEvents([]*Fact{affirmation}, now))
	}

	if isLinked(c.Licence, facts) {
		a = worst(a, judgeEvents(eventsUnder(c.Shows, facts), now))
	}

	return a
}
