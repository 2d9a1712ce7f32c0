package model_test

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
)

// The operations about files that share a licence key in a connector's table. The model does not
// derive the key's subject. It requires that each key has one subject, and no two keys the same.

// hasLicenceKey reports whether a connector may have linked the file l to a licence key.
func (l *licence) hasLicenceKey() bool {
	isTabled := func(revision *licence) bool { return revision != nil && revision.tabled }
	return l.truth.IsFile && l.shows == nil && slices.ContainsFunc([]*licence{l, l.earlier, l.later}, isTabled)
}

// newPermit seals a PDF of an operated authority, or returns nil if the chosen cluster is down.
func (w *world) newPermit() *licence {
	p := w.someProvince()
	anchors := where(p.anchors, func(a *anchor) bool { return a.authority.Operated })
	if len(anchors) == 0 || len(running(p.nodes)) == 0 {
		return nil
	}

	return w.newPDF(pick(w, "anchor", anchors), false)
}

// newCopy has an authority's system generate a new PDF for a licence in its table. An officer's
// status for either file must reach the other.
func (w *world) newCopy() bool {
	original := w.someLicence(func(l *licence) bool { return l.hasLicenceKey() && l.fitsTable() })
	if original == nil || w.chance("a new licence", 30) {
		if original = w.newPermit(); original == nil || !original.fitsTable() {
			return original != nil
		}

		w.listFile(original, nil, 0)
	}

	if w.chance("a penalty before", 50) {
		w.stateStatus(original, pick(w, "status", []string{"suspended", "suspended", "revoked", "superseded"}))
	}

	regenerated := w.newPDF(original.anchor, false)
	regenerated.truth.ShownLicence = original.truth.ShownLicence
	regenerated.isRegenerated = true
	w.notef("it has the licence key of %s", original)
	w.listFile(regenerated, original, 0)
	w.ask(regenerated, cheapEndpoints)

	showsSameLicence := func(l *licence) bool { return l.truth.ShownLicence == original.truth.ShownLicence }
	if w.chance("the table suspends and reinstates", 40) {
		w.writeRow(regenerated, model.Row{Status: "suspended"})
		w.writeRow(regenerated, model.Row{Status: "valid"})
	} else if d := w.draftEvent(showsSameLicence); d != nil {
		w.submit(d)
	}

	w.ask(original, cheapEndpoints)
	w.touch(regenerated)
	return true
}

// listFile gives a file a valid row, which often replaces that of its predecessor. That may be nil.
func (w *world) listFile(l, predecessor *licence, expires int64) {
	if predecessor != nil && w.chance("replaced", 60) {
		w.notef("the row of %s is deleted", predecessor)
		delete(l.authority().openTable().rows, predecessor)
	}

	w.writeRow(l, model.Row{Status: "valid", Expires: expires})
}

// writeRow sets the row of l, and runs the connector.
func (w *world) writeRow(l *licence, row model.Row) {
	time.Sleep(time.Second) // rows differ in their times
	row.ChangedAt = int64(now())
	l.tabled = true
	l.authority().openTable().rows[l] = row
	w.notef("the row of %s says %+v", l, row)
	w.pass(l.authority(), l.authority().connectorDir())
}

// noteKeySubject records the subject to which the connector links a file with a licence key.
func (t *table) noteKeySubject(key string, subject trust.Subject) error {
	switch known, isKnown := t.keysBySubject[subject]; {
	case isKnown && known != key:
		return errors.New("two licence keys have the same subject")
	case !isKnown && slices.Contains(slices.Collect(maps.Values(t.keysBySubject)), key):
		return errors.New("the subject of a licence key has changed")
	}

	t.keysBySubject[subject] = key
	return nil
}

// checkKeyEvent returns an error unless a connector may state f about a licence key. It may only lift
// an officer's status, and needs a valid row that is newer than that status.
func (w *world) checkKeyEvent(t *table, f model.Fact) error {
	if f.Status != "valid" || f.Expires != 0 {
		return errors.New("an adverse status or an expiry date is stated for a licence key")
	}

	var newest model.Row
	for l := range t.read {
		row := t.rowOf(l, f.Status)
		if l.truth.ShownLicence == f.Subject && row.Status == "valid" && row.ChangedAt > newest.ChangedAt {
			newest = row
		}
	}

	return w.truth.CheckFromTable(f, newest, t.causes)
}

// checkFileRow checks what the row of a file implies after a complete pass: the link to its licence
// key, and the restriction of its earlier revision.
func (w *world) checkFileRow(n *member, l *licence, row model.Row) {
	if !l.hasLicenceKey() || !w.truth.IsCertain(l.truth) {
		return
	}

	if row.Status == "valid" && w.truth.StatusOf(l.truth.Licence) == "valid" && l.later == nil && !w.linked(l) {
		w.failf("%s is not linked to its licence key after a complete pass", l)
	}

	isAffirmed := l.earlier != nil && w.truth.LastAffirmation(l.truth.EarlierRevision) != nil
	if isAffirmed && row.Status != "" && !w.truth.Reflects(n.truth, l.earlier.truth, row, int64(now())) {
		w.failf("%s is valid after a complete pass, and the row of its later revision is %+v", l.earlier, row)
	}
}
