package model_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The feed hands out a copy of the data, from which the reader judges.

// A feedReader keeps a table as docs/formats/http.md describes. It computes the subjects of its
// licences again only after a reset.
type feedReader struct {
	cursor string
	keys   []*statuslog.SubjectKey
	rows   map[feedRow]feedChange
}

type feedRow struct {
	Authority, Kind string
	Subject         trust.Subject
}

type feedChange struct {
	feedRow
	Position uint64
	Status   string
	Expires  trust.Time
	Licence  *trust.Subject

	InDoubtAfter trust.Time
	LinkInDoubt  bool
}

// status returns the row's status now.
func (c feedChange) status() string {
	status := applyExpiry(c.Status, c.Expires)
	if status != "expired" && !c.InDoubtAfter.IsZero() && c.InDoubtAfter < now() {
		return "in-doubt"
	}

	return status
}

// outranks reports whether c decides the status instead of other, a row under a different subject key.
func (c feedChange) outranks(other feedChange) bool {
	if model.IsFinal(other.Status) {
		return false
	}

	return model.IsFinal(c.Status) || c.Position >= other.Position
}

func (c feedChange) hasDoubt() bool {
	if c.Status == "" || c.Status == "valid" {
		return !c.InDoubtAfter.IsZero() || c.LinkInDoubt
	}

	return c.Status == "in-doubt"
}

type feedPage struct {
	Standing, Reset, Next string
	Overdue               []string
	More                  bool
	Changes               []feedChange
}

func (v *visit) feedPage(query string) (page feedPage, ok bool) {
	q := request{
		route: strings.Replace(v.route, "{province}", v.licence.home().name(), 1) + "?" + query,
		token: v.node.home.operatorToken,
	}
	return page, v.send(q, &page).ok()
}

func askFeed(v *visit) {
	v.NoIdentifier = true
	l := v.licence
	reader := v.node.feeds[v.licence.home()]
	if reader == nil {
		reader = new(feedReader)
		v.node.feeds[l.home()] = reader
	}

	page := feedPage{More: true}
	ok := false
	for page.More {
		if page, ok = v.feedPage("after=" + reader.cursor); !ok {
			return
		}

		reader.cursor = page.Next
		if page.Reset != "" {
			reader.rows = map[feedRow]feedChange{}
			reader.keys = l.home().subjectKeys
		}

		for _, c := range page.Changes {
			reader.rows[c.feedRow] = c
		}
	}

	v.failure = v.compareDoubts(reader)

	last := feedChange{}
	kind := "credential"
	if l.truth.IsFile {
		kind = "file"
	}

	var linked, lastAffirmed feedChange
	linkInDoubt := false
	for _, s := range v.licence.subjects(reader.keys) {
		affirmed := reader.rows[feedRow{l.authority().Code, "affirmation", s}]
		if affirmed.Licence != nil {
			linked = reader.rows[feedRow{l.authority().Code, "credential", *affirmed.Licence}]
		}

		if affirmed.Kind != "" && affirmed.Position >= lastAffirmed.Position {
			lastAffirmed = affirmed
		}

		linkInDoubt = linkInDoubt || affirmed.LinkInDoubt
		if c, ok := reader.rows[feedRow{l.authority().Code, kind, s}]; ok && c.outranks(last) {
			last = c
		}
	}

	v.detail += page.Standing
	status := worseStatus(worseStatus(last.status(), linked.status()), lastAffirmed.status())
	if linkInDoubt {
		status = worseStatus(status, "in-doubt")
	}

	v.recordStatus(status, page.Standing == "fresh" && !slices.Contains(page.Overdue, l.authority().Code))
}

// compareDoubts reads the feed with only=doubts. It returns an error unless that gives the doubts
// of the reader's table, which the model judges.
func (v *visit) compareDoubts(reader *feedReader) error {
	doubts := map[feedRow]feedChange{}
	for page := (feedPage{More: true}); page.More; {
		var ok bool
		page, ok = v.feedPage("only=doubts&after=" + page.Next)
		if !ok {
			return nil
		}

		for _, c := range page.Changes {
			doubts[c.feedRow] = c
		}
	}

	since, ok := v.feedPage("after=" + reader.cursor)
	if !ok || since.Next != reader.cursor { // the two readings may be of different logs
		return nil
	}

	for row, got := range doubts {
		want := reader.rows[row]
		same := got.Status == want.Status && got.InDoubtAfter == want.InDoubtAfter
		if !same || !want.hasDoubt() {
			return fmt.Errorf("only=doubts gives %+v, but the whole feed %+v", got, want)
		}
	}

	for row, want := range reader.rows {
		if want.hasDoubt() && !doubts[row].hasDoubt() {
			return fmt.Errorf("only=doubts omits %+v", want)
		}
	}

	v.listsDoubts = len(doubts) > 0
	return nil
}
