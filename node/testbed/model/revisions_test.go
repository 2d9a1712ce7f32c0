package model_test

import (
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations about a file that its issuer seals again. Anybody can cut the later revision back to
// the earlier one, so the earlier one must not stay valid for longer.

// someExpiry draws an expiry date that has passed, will pass soon, or is far away. 0 means permanent.
func (w *world) someExpiry() int64 {
	return int64(pick(w, "end", []trust.Time{0, 0, now() - 5, now() + 20, now() + year}))
}

// newRevision affirms a PDF, seals it again and affirms that revision too, by hand or in a table.
func (w *world) newRevision() bool {
	first := w.newPermit()
	if first == nil {
		return false
	}

	w.affirmSomehow(first)
	second := w.newLicence(first.anchor, trust.Time(first.truth.IssuedAt), false, false)
	w.sealPDF(second, first.pdf, false)
	second.truth.ShownLicence = first.truth.ShownLicence
	second.truth.EarlierRevision = first.truth.Licence
	second.earlier = first
	first.later = second
	w.notef("it is %s, sealed again", first)

	w.affirmSomehow(second)
	w.ask(first, cheapEndpoints)
	w.ask(second, cheapEndpoints)
	switch {
	case second.tabled && second.fitsTable():
		w.changeTable(second)
	case w.chance("a new date", 70):
		w.affirmWithDraft(second, w.someExpiry())
	default:
		w.stateStatus(first, "revoked")
	}

	w.ask(second, cheapEndpoints)
	w.touch(first)
	return true
}

func (w *world) affirmSomehow(l *licence) {
	if l.fitsTable() && w.chance("in a table", 50) {
		w.listFile(l, l.earlier, w.someExpiry())
	} else {
		w.affirmWithDraft(l, w.someExpiry())
	}
}

// affirmWithDraft affirms a file as the authority's page does: the node reads the file and drafts the
// events, including that about an earlier revision.
func (w *world) affirmWithDraft(l *licence, expires int64) {
	time.Sleep(time.Second) // affirmations differ in their times
	date := "never"
	if expires != 0 {
		date = trust.Time(expires).String()
	}

	var drafted api.StatusDraft
	n := pick(w, "node", running(l.home().nodes))
	q := request{
		route:     "POST /v1/status-drafts?kind=affirmation&status=valid&unlisted=true&expires=" + date,
		token:     l.authority().Token,
		mediaType: "application/octet-stream",
		body:      l.pdf.Data,
	}
	if !w.truth.IsCertain(l.truth) || !w.catchUp(n) || !w.write(n, q, &drafted).ok() {
		return
	}

	var drafts []*draft
	for _, revision := range where([]*licence{l, l.earlier}, func(r *licence) bool { return r != nil }) {
		deciding := w.truth.LastAffirmation(revision.truth.Licence)
		if i := slices.IndexFunc(drafted.Events, func(e api.Event) bool { return e.File == revision.signed }); i >= 0 {
			d := w.draftOfAffirmation(revision, drafted.Events[i])
			if err := w.truth.CheckRestriction(revision.truth, d.fact); revision != l && err != nil {
				w.failf("the draft for %s is wrong: %v", l, err)
			}

			drafts = append(drafts, d)
			deciding = &d.fact
		}

		if deciding != nil && expires != 0 && model.Outlasts(deciding.Expires, max(expires, deciding.EffectiveAt+1)) {
			w.failf("the draft for %s leaves %s valid after %s", l, revision, date)
		}
	}

	for _, d := range drafts {
		w.submit(d)
	}
}

// draftOfAffirmation converts an affirmation that a node has drafted.
func (w *world) draftOfAffirmation(l *licence, e api.Event) *draft {
	l.drafts++
	d := &draft{
		by:   l.authority(),
		name: object{"kind": e.Kind, "file": e.File},
		fact: model.Fact{
			Kind:         model.Affirmation,
			Province:     l.home().name(),
			Subject:      l.truth.Licence,
			Status:       "valid",
			EffectiveAt:  int64(now()),
			Expires:      affirmedExpiry(e),
			LinksLicence: l.earlier != nil && w.linked(l.earlier), // a new revision must inherit the link
		},
	}
	if e.Effective != nil && !e.Effective.IsZero() {
		d.fact.EffectiveAt = int64(*e.Effective)
	}

	if e.Licence != nil {
		d.name["licence"] = e.Licence
	}

	return d
}

// affirmedExpiry returns the expiry date of an affirmation as a model.Fact has it.
func affirmedExpiry(e api.Event) int64 {
	if e.Expires == statuslog.NoExpiry {
		return 0
	}

	return int64(e.Expires)
}
