package model

import (
	"cmp"
	"slices"
)

// A licence's identifier and its handle are one name here. Each version has a name of its own, and
// so has a file. See rule V11 of docs/spec.md and docs/formats/writers.md.

// reaches reports whether f is an event about the licence or file with this name, or implies one.
func (f *Fact) reaches(name string) bool {
	isDirectEvent := f.Subject == name && f.Kind == Event
	passesToName := name != "" && f.PassesTo == name
	return isDirectEvent || slices.Contains(f.Supersedes, name) || passesToName
}

// eventsUnder returns the events that the facts state or imply under a name. A licence with a final
// status gets no implied event, except that a valid version still supersedes it once.
func eventsUnder(name string, facts []*Fact) (events []*Fact) {
	for _, f := range facts {
		if !f.reaches(name) {
			continue
		}

		switch e := fold(events); {
		case f.Subject == name:
			events = append(events, f)
		case e != nil && IsFinal(e.Status):
			if cmp.Or(f.RequestedStatus, f.Status) == "valid" && e.Status != "superseded" && countFinal(events) == 1 {
				events = append(events, &Fact{Status: "superseded", EffectiveAt: max(f.EffectiveAt, e.EffectiveAt)})
			}
		case f.PassesTo == name:
			events = append(events, &Fact{Status: f.Status, EffectiveAt: f.EffectiveAt, PassesTo: name})
		default:
			events = append(events, &Fact{Status: "superseded", EffectiveAt: f.EffectiveAt})
		}
	}

	return events
}

// countFinal returns the number of final events that no correction has reversed.
func countFinal(events []*Fact) (n int) {
	for _, e := range events {
		if IsFinal(e.Status) && !slices.ContainsFunc(events, func(other *Fact) bool { return other.Corrects == e }) {
			n++
		}
	}

	return n
}

// StaysSuperseded reports whether the correction of wrongEvent must leave its licence superseded.
// higherVersions lists the versions above that licence, lowest first. certain is false if the
// result depends on an event that may be missing from the log.
func (w *World) StaysSuperseded(wrongEvent *Fact, higherVersions []string) (stays, certain bool) {
	for _, f := range slices.Concat(w.facts, w.doubtedEvents) {
		uncertain := f.IsOpen() || f.VoidedBy != nil || slices.Contains(w.doubtedEvents, f)
		if uncertain && (f.reaches(wrongEvent.Subject) || slices.ContainsFunc(higherVersions, f.reaches)) {
			return false, false
		}
	}

	undoesReplacement := wrongEvent.Status == "superseded" &&
		fold(eventsUnder(wrongEvent.Subject, w.facts)) == wrongEvent
	for _, name := range higherVersions {
		e := fold(eventsUnder(name, w.facts))
		if e == nil || e.Status == "not-active" {
			break
		}

		stays = !undoesReplacement || !IsFinal(e.Status)
	}

	return stays, true
}

// IsRestored reports whether a person has undone the replacement of the version lower by higher, by
// a correction after higher got a final status.
func (w *World) IsRestored(lower, higher string) bool {
	for i, f := range w.facts {
		undoes := f.Subject == lower && f.Corrects != nil && f.Corrects.Status == "superseded" && !IsFinal(f.Status)
		if undoes && countFinal(eventsUnder(higher, w.facts[:i])) > 0 {
			return true
		}
	}

	return false
}

// judgeUnstated judges a licence without events by the nearest lower version that has some.
func judgeUnstated(c Credential, facts []*Fact) Answer {
	for _, name := range c.LowerVersions {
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
		c.LowerVersions = nil
	}

	return c
}

// judgeNames judges the events about c. A file also has the status of its licence, if the reader
// has an affirmation that names it.
func judgeNames(c Credential, facts []*Fact, now int64) Answer {
	events := eventsUnder(c.Licence, facts)
	answer := judgeEvents(events, now)
	if len(events) == 0 {
		answer = judgeUnstated(c, facts)
	}

	if affirmation := lastAffirmation(c.Licence, facts); affirmation != nil {
		answer = worst(answer, judgeEvents([]*Fact{affirmation}, now))
	}

	if isLinked(c.Licence, facts) {
		answer = worst(answer, judgeEvents(eventsUnder(c.ShownLicence, facts), now))
	}

	return answer
}
