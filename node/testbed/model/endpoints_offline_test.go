package model_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// These endpoints hand out a copy of the data, from which the reader judges: the feed and offline
// packs.

// A feedReader keeps a table as docs/formats/http.md describes. It computes the subjects of its
// licences anew only after a reset.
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
	status := withEnd(c.Status, c.Expires)
	if status != "expired" && !c.InDoubtAfter.IsZero() && c.InDoubtAfter < now() {
		return "in-doubt"
	}

	return status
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
		if c, ok := reader.rows[feedRow{l.authority().Code, kind, s}]; ok && c.Position >= last.Position {
			last = c
		}
	}

	v.detail += page.Standing
	status := gravest(gravest(last.status(), linked.status()), lastAffirmed.status())
	if linkInDoubt {
		status = gravest(status, "in-doubt")
	}

	v.hearStatus(status, page.Standing == "fresh" && !slices.Contains(page.Overdue, l.authority().Code))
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

// A reading is a pack that has been verified. Nodes that agree hand out the same content, so they
// share the reading.
type reading func() (judge func(credential string) *verdict.Verdict, err error)

// judgeBy judges a form by a document. read runs only if the content is new.
func (v *visit) judgeBy(f form, content []byte, read reading) {
	shared, _ := v.readings.LoadOrStore(sha256.Sum256(content), reading(sync.OnceValues(read)))
	if judge, err := shared.(reading)(); err != nil {
		v.detail += " " + err.Error()
	} else {
		v.hearVerdict(judge(string(f.data)))
	}
}

func askPack(v *visit) {
	f := v.choose(v.licence.forms)

	// A phone has no subject keys, and a pack does not say what has happened to a certificate.
	v.excused = v.Scope >= model.ScopeSealed ||
		slices.ContainsFunc(v.truth.Facts(), func(f *model.Fact) bool {
			return (f.Subject == v.licence.anchor.id || f.Subject == v.licence.truth.Key) &&
				f.Kind.Record() == model.StatusLog
		})

	// Nor does it have dates, so it refers to a node for a licence that ends while the pack may be
	// in use.
	lastUse := int64(now()) + maxHeadAge + int64(v.National().Policy.Clocks.Grace) + hour
	v.excused = v.excused ||
		v.truth.HealedAnswers(v.node.truth, v.licence.truth, model.ScopeStatus, lastUse)&model.Invalid != 0
	r := v.send(request{body: object{"provinces": []object{{"province": v.licence.home().Code}}}}, nil)
	if !r.ok() {
		return
	}

	var content pack.Manifest
	manifest, _, _, err := pack.ReadResponse(r.body)
	check(err)
	check(cbor.Unmarshal(must(dsse.Parse(manifest, pack.MaxManifestBytes)).Payload, &content))
	content.Signer = ""
	content.IssuedAt = 0
	v.judgeBy(f, must(cbor.Marshal(content)), func() (func(string) *verdict.Verdict, error) {
		verified, err := packtest.Open(r.body)
		received := now()
		return func(credential string) *verdict.Verdict {
			return must(verified.Judge(verdict.Request{Credential: credential}, pack.Clock{
				Now:           now(),
				ReceivedAt:    received,
				HighWaterMark: now(),
			}))
		}, err
	})
}
