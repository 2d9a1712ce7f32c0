package model_test

import (
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The operations that give a licence further names: a new version, a local number, a linked file. Their
// authorities are operated, because one that signs its own batches has to state each name itself.

const maxVersions = 3

// The name of the form that shows a local number, and has a handle that its authority has not kept.
const numberOnly = "code with only the local number"

func (l *licence) localName() string {
	return identifier.LocalName(licenceType, l.authority().Code, l.localNumber)
}

// related reports whether a statement about l may imply events under another name, or the reverse.
func (l *licence) related() bool {
	return l.higher != nil || l.lower != nil || l.file != nil || l.shows != nil || l.localNumber != ""
}

// lowerVersions returns the names of the versions below l.
func (l *licence) lowerVersions() (names []string) {
	for lower := l.lower; lower != nil; lower = lower.lower {
		names = append(names, lower.truth.Licence)
	}

	return names
}

// toRelate returns a licence with a 证照标识 that can get another name, or nil. The events of a
// proposal are fixed when it is made.
func (w *world) toRelate(keep func(*licence) bool) *licence {
	return w.someLicence(func(l *licence) bool {
		return l.identifier != "" && l.authority().Operated && len(running(l.home().nodes)) > 0 && keep(l) &&
			!slices.ContainsFunc(w.proposals, func(p *proposal) bool { return p.licence == l })
	})
}

// newVersion issues the next version of a licence under any key of its authority, and then states a
// status for it, by hand or in a table.
func (w *world) newVersion() bool {
	old := w.toRelate(func(l *licence) bool {
		return l.higher == nil && l.localNumber == "" && len(l.lowerVersions()) < maxVersions-1
	})
	if old == nil {
		return false
	}

	a := pick(w, "anchor", where(old.home().anchors, func(a *anchor) bool { return a.authority == old.authority() }))
	l := w.newLicence(a, now(), false, false)
	id, _, err := identifier.ParseLicence(old.identifier)
	check(err)
	l.identify(id.Serial, id.Version+1, old.hasCodes())
	l.lower = old
	old.higher = l
	w.release(l)
	w.notef("it is version %d of %s", id.Version+1, old)
	if l.fitsTable() && w.chance("in a table", 40) {
		w.changeTable(l)
	} else {
		w.submit(w.draftEvent(func(other *licence) bool { return other == l }))
	}

	w.ask(l, cheapEndpoints)
	w.touch(old)
	return true
}

// issueNumbered issues a licence whose forms show a local number. Its authority states each status
// under both names.
func (w *world) issueNumbered() bool {
	a := pick(w, "anchor", where(w.someProvince().anchors, func(a *anchor) bool { return a.authority.Operated }))
	l := w.newLicence(a, now(), true, true)
	l.localNumber = fmt.Sprint("N", len(w.licences))
	w.release(l)
	w.notef("it has the local number %s", l.localNumber)
	return true
}

func (l *licence) codeWithNumberOnly() form {
	var handle trusttest.Handle
	must(rand.Read(handle[:]))
	return form{numberOnly, l.code(handle)}
}

// linkFile issues a licence as a PDF too. The affirmation names the licence, by hand or from a row
// that has both.
func (w *world) linkFile() bool {
	l := w.toRelate(func(l *licence) bool { return l.file == nil && l.lower == nil && !l.tabled })
	if l == nil {
		return false
	}

	file := w.newPDF(l.anchor, false)
	file.shows = l
	file.truth.Shows = l.truth.Licence
	l.file = file
	w.notef("it shows %s", l)
	if l.fitsTable() && w.chance("in a table", 30) {
		w.changeTable(l)
	} else {
		w.speakOfPDF(l.authority(), file, model.Affirmation, "valid")
	}

	w.touch(l)
	if d := w.draftEvent(func(other *licence) bool { return other == l || other == file }); d != nil {
		w.submit(d)
	}

	w.ask(l, cheapEndpoints)
	w.touch(file)
	return true
}

// linked reports whether the log surely has an affirmation that names the licence of a file.
func (w *world) linked(file *licence) bool {
	return slices.ContainsFunc(w.truth.Facts(), func(f *model.Fact) bool {
		return f.About == file.truth.Licence && f.Links && !f.Open()
	})
}

// relate completes a draft about a licence with several names. It leaves out the statuses whose
// reach depends on earlier events: see "Limits" in docs/evidence/correctness.md.
func (w *world) relate(d *draft) {
	l := d.licence
	f := &d.fact
	switch {
	case l.shows != nil:
		f.Status = "revoked"
		f.PassesTo = l.truth.Shows
	case l.localNumber != "":
		if f.Status == "superseded" { // its successor may have the number
			f.Status = "cancelled"
		}

		d.name = object{"identifier": l.identifier, "localNumber": l.localNumber}
	case l.lower != nil:
		if f.Status == "not-active" { // under any name: an adverse status after it supersedes nothing
			f.Status = "valid"
		}

		if d.name["identifier"] != nil {
			f.Supersedes = l.lowerVersions()
		}
	}
}

// revokeByNumber revokes a licence under its local number alone.
func (w *world) revokeByNumber() bool {
	d := w.draftEvent(func(l *licence) bool { return l.localNumber != "" && !l.tabled })
	if d == nil {
		return false
	}

	l := d.licence
	l.byNumber = true
	d.fact.Status = "revoked"
	d.fact.Expires = 0
	d.name = object{"identifier": l.localName()}
	w.submit(d)
	return true
}

// underNumber reports whether an endpoint that takes one name is given the local name.
func (v *visit) underNumber() bool {
	return v.licence.byNumber || (v.licence.localNumber != "" && v.turn%5 < 2)
}

// name returns the members by which the request names the licence.
func (v *visit) name(byIdentifier bool) object {
	if v.underNumber() {
		return object{"identifier": v.licence.localName()}
	}

	return v.licence.name(byIdentifier)
}

// subjects returns the subjects under which a reader with these keys looks for the licence.
func (v *visit) subjects(keys []*statuslog.SubjectKey) (all []trust.Subject) {
	if !v.underNumber() {
		return v.licence.subjects(keys)
	}

	for _, key := range keys {
		all = append(all, key.Subject(v.licence.localName()))
	}

	return all
}

// gravest returns the worse of two statuses.
func gravest(a, b string) string {
	if answerOf(b) > answerOf(a) {
		return b
	}

	return a
}
