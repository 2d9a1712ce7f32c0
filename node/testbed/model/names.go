package model

import "slices"

// A licence's identifier and its handle are one name here. Each version has a name of its own, and
// so has a file. See rule V11 of docs/spec.md and docs/formats/writers.md.

// reaches reports whether f is an event about the licence or file with this name, or implies one.
func (f *Fact) reaches(name string) bool {
	return (f.About == name && f.Kind == Event) ||
		slices.Contains(f.Supersedes, name) ||
		(name != "" && f.PassesTo == name)
}

// eventsUnder returns the events that the facts state or imply under a name. A licence with a final
// status gets no implied event.
func eventsUnder(name string, facts []*Fact) (events []*Fact) {
	for _, f := range facts {
		if !f.reaches(name) {
			continue
		}

		switch e := fold(events); {
		case f.About == name:
			events = append(events, f)
		case e != nil && Final(e.Status):
		case f.PassesTo == name:
			events = append(events, &Fact{Status: f.Status, Since: f.Since})
		default:
			events = append(events, &Fact{Status: "superseded", Since: f.Since})
		}
	}

	return events
}

// judgeNames judges the events about c. A file also has the status of its licence, if the reader
// has an affirmation that names it.
func judgeNames(c Credential, facts []*Fact, now int64) Answer {
	a := judgeEvents(eventsUnder(c.Licence, facts), now)
	if slices.ContainsFunc(facts, func(f *Fact) bool { return f.About == c.Licence && f.Links }) {
		a = worst(a, judgeEvents(eventsUnder(c.Shows, facts), now))
	}

	return a
}
