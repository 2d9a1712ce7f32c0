package model

import (
	"errors"
	"slices"
)

// A sealed file without an identifier gets its expiry date from its affirmations. In a connector's
// table it has a licence key, which it shares with the other copies of its licence. If the file is
// sealed again, both revisions are files with their own affirmations. See docs/formats/writers.md.

// lastAffirmation returns the affirmation that decides the expiry date of a file, or nil.
func lastAffirmation(file string, facts []*Fact) (result *Fact) {
	for _, f := range facts {
		affirmsFile := f.Kind == Affirmation && f.Subject == file
		if affirmsFile && (result == nil || f.EffectiveAt >= result.EffectiveAt) {
			result = f
		}
	}

	return result
}

// LastAffirmation returns the affirmation that decides the expiry date of a file, or nil.
func (w *World) LastAffirmation(file string) *Fact { return lastAffirmation(file, w.facts) }

func isLinked(file string, facts []*Fact) bool {
	return slices.ContainsFunc(facts, func(f *Fact) bool { return f.Subject == file && f.LinksLicence })
}

// IsLinked reports whether an affirmation of a file names its licence.
func (w *World) IsLinked(file string) bool { return isLinked(file, w.facts) }

// IsCertain reports whether the log is known to have exactly the stated facts about a file, its
// earlier revision and its licence. Only then can the model predict what a writer derives from them.
func (w *World) IsCertain(c Credential) bool {
	isRelevant := func(f *Fact) bool {
		return f.Kind != Pin && (f.concerns(c, ScopeStatus) || f.Subject == c.EarlierRevision)
	}

	isUncertain := func(f *Fact) bool { return isRelevant(f) && (f.IsOpen() || f.VoidedBy != nil) }
	return !slices.ContainsFunc(w.facts, isUncertain) && !slices.ContainsFunc(w.doubtedEvents, isRelevant)
}

// StatusOf returns the status of the events under one name, which is valid if there are none.
func (w *World) StatusOf(name string) string {
	if e := fold(eventsUnder(name, w.facts)); e != nil {
		return e.Status
	}

	return "valid"
}

// PassesOn reports whether an officer's status for the file c, effective now, also applies to its
// licence or licence key. IsCertain must be true of c.
func (w *World) PassesOn(c Credential, status string) bool {
	fileStatus := w.StatusOf(c.Licence)
	keyStatus := w.StatusOf(c.ShownLicence)
	keyEvents := eventsUnder(c.ShownLicence, w.facts)
	switch {
	case !isLinked(c.Licence, w.facts), IsFinal(keyStatus):
		return false
	case status == "superseded", fileStatus == "superseded": // a replaced file does not stand for its licence
		return false
	case status == "valid": // a file lifts only a status that it has itself
		if keyStatus == "valid" || keyStatus != fileStatus {
			return false
		}

		if c.HasLicenceKey { // nothing else could lift the status of a key
			return fold(keyEvents).PassesTo != ""
		}

		return isOnlyFromFiles(keyEvents)
	case status == keyStatus: // and repeats only such a status, if a file has passed it on
		return keyStatus == fileStatus && fold(keyEvents).PassesTo != ""
	}

	return true
}

// isOnlyFromFiles reports whether files have passed on every event against a licence since it was
// last valid, apart from final ones.
func isOnlyFromFiles(events []*Fact) bool {
	for i, e := range slices.Backward(events) {
		if fold(events[:i+1]).Status == "valid" {
			break
		}

		if e.Status != "valid" && !IsFinal(e.Status) && e.PassesTo == "" {
			return false
		}
	}

	return true
}

// Outlasts reports whether the first expiry date is later than the second. 0 means permanent.
func Outlasts(expires, other int64) bool { return other != 0 && (expires == 0 || expires > other) }

// CheckRestriction returns an error unless the affirmation f only restricts the file c. A writer may
// derive nothing else from a statement about a later revision. Call it before f is stated.
func (w *World) CheckRestriction(c Credential, f Fact) error {
	previous := w.LastAffirmation(c.Licence)
	switch {
	case !w.IsCertain(c):
		return nil
	case previous == nil:
		return errors.New("the earlier revision was never affirmed")
	case Outlasts(f.Expires, previous.Expires) && f.Expires != f.EffectiveAt+1:
		// An event cannot expire before it begins.
		return errors.New("the earlier revision is renewed")
	}

	return nil
}
