package model_test

import (
	"slices"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// The operations that give a licence further names: a new version and a linked file. Their
// authorities are operated, because one that signs its own batches has to state each name itself.
// TestRules covers the rules for such names. These operations exist for the other status endpoints,
// each of which has to follow the names itself.

const maxVersions = 3

// hasOtherNames reports whether a statement about l may imply events under another name, or the reverse.
func (l *licence) hasOtherNames() bool {
	return l.higher != nil || l.lower != nil || l.file != nil || l.shows != nil
}

// lowerVersions returns the names of the versions below l.
func (l *licence) lowerVersions() (names []string) {
	for lower := l.lower; lower != nil; lower = lower.lower {
		names = append(names, lower.truth.Licence)
	}

	return names
}

// pickLicenceForNewName returns a licence with a 证照标识 that can get another name, or nil. The events of a
// proposal are fixed when it is made.
func (w *world) pickLicenceForNewName(keep func(*licence) bool) *licence {
	return w.someLicence(func(l *licence) bool {
		return l.identifier != "" && l.authority().Operated && len(running(l.home().nodes)) > 0 && keep(l) &&
			!l.tabled && !slices.ContainsFunc(w.proposals, func(p *proposal) bool { return p.licence == l })
	})
}

// newVersion issues the next version of a licence under any key of its authority, and then mostly
// states a status for it.
func (w *world) newVersion() bool {
	old := w.pickLicenceForNewName(func(l *licence) bool {
		return l.higher == nil && len(l.lowerVersions()) < maxVersions-1
	})
	if old == nil {
		return false
	}

	a := pick(w, "anchor", filter(old.home().anchors, func(a *anchor) bool { return a.authority == old.authority() }))
	l := w.newLicence(a, now(), noForms)
	id, _, err := identifier.ParseLicence(old.identifier)
	check(err)
	l.identify(id.Serial, id.Version+1, old.hasCodes())
	l.lower = old
	l.truth.LowerVersions = l.lowerVersions()
	old.higher = l
	w.signAndStore(l)
	w.notef("it is version %d of %s", id.Version+1, old)
	if w.chance("a penalty before", 40) {
		w.stateStatus(old, pick(w, "status", []string{"suspended", "revoked"}))
		w.askAndCheck(l, endpoints)
	}

	switch {
	case w.chance("unstated", 15):
	case w.chance("never active", 25):
		w.stateStatus(l, "not-active")
		w.stateStatus(l, "revoked")
	default:
		w.submit(w.draftEvent(func(other *licence) bool { return other == l }))
	}

	w.askAndCheck(l, cheapEndpoints)
	w.focusOn(old)
	return true
}

// stateStatus states a status for l, unless l has too many events.
func (w *world) stateStatus(l *licence, status string) {
	d := w.draftEvent(func(other *licence) bool { return other == l })
	if d == nil {
		return
	}

	d.fact.Status = status
	d.fact.Expires = 0
	w.addImpliedEffects(d)
	w.submit(d)
}

// relateCorrection is addImpliedEffects for a correction. It reports false if the result is not certain.
func (w *world) relateCorrection(d *draft) bool {
	w.addImpliedEffects(d)
	if d.licence.higher == nil || d.name["identifier"] == nil {
		return true
	}

	var higher []string
	for l := d.licence.higher; l != nil; l = l.higher {
		higher = append(higher, l.truth.Licence)
	}

	stays, certain := w.truth.StaysSuperseded(d.fact.Corrects, higher)
	if stays {
		d.fact.RequestedStatus = d.fact.Status
		d.fact.Status = "superseded"
	}

	return certain
}

// linkFile issues a licence as a PDF too. The affirmation names the licence.
func (w *world) linkFile() bool {
	l := w.pickLicenceForNewName(func(l *licence) bool { return l.file == nil && l.lower == nil })
	if l == nil {
		return false
	}

	file := w.newPDF(l.anchor, false)
	file.shows = l
	file.truth.ShownLicence = l.truth.Licence
	l.file = file
	w.notef("it shows %s", l)
	w.submitAboutPDF(l.authority(), file, model.Affirmation, "valid")
	w.focusOn(l)
	if d := w.draftEvent(func(other *licence) bool { return other == l || other == file }); d != nil {
		w.submit(d)
	}

	w.askAndCheck(l, cheapEndpoints)
	w.focusOn(file)
	return true
}

// isLinked reports whether the log surely has an affirmation that names the licence of a file.
func (w *world) isLinked(file *licence) bool {
	return slices.ContainsFunc(w.truth.Facts(), func(f *model.Fact) bool {
		return f.Subject == file.truth.Licence && f.LinksLicence && !f.IsOpen()
	})
}

// addImpliedEffects completes a draft about a licence with several names. It leaves out a file's statuses
// whose reach depends on earlier events: see "Limits of the model" in docs/evidence/tests.md.
func (w *world) addImpliedEffects(d *draft) {
	l := d.licence
	f := &d.fact
	switch {
	case l.shows != nil:
		f.Status = "revoked"
		f.PassesTo = l.truth.ShownLicence
	case f.Status == "not-active":
		f.Supersedes = nil
	case d.name["identifier"] != nil:
		f.Supersedes = l.lowerVersions()
	}
}

// worseStatus returns the worse of two statuses.
func worseStatus(a, b string) string {
	if answerOf(b) > answerOf(a) {
		return b
	}

	return a
}
