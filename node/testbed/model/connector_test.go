package model_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/tools/connector"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations of an authority whose statuses come from its own table, through the real connector.

// A table is an authority's database.
type table struct {
	rows, backup map[*licence]model.Row
	seen         map[*licence]bool        // by a complete pass with the present state directory
	read         map[*licence][]model.Row // the rows that passes may have read, in order
	causes       map[*model.Fact]int64    // see model.World.CheckFromTable
	anchors      []list.Anchor            // of the trust list that the connector has read last

	keysBySubject map[trust.Subject]string // the licence keys to which the connector has linked files
}

// openTable returns the table of a, which it creates if necessary.
func (a *authority) openTable() *table {
	if a.table == nil {
		a.table = &table{
			rows:          map[*licence]model.Row{},
			seen:          map[*licence]bool{},
			read:          map[*licence][]model.Row{},
			causes:        map[*model.Fact]int64{},
			keysBySubject: map[trust.Subject]string{},
		}
	}

	return a.table
}

func (a *authority) connectorDir() string { return filepath.Join(a.home.dir, "sync-"+a.ID) }

// names reports whether the connector can tell which licence the row of l is about. A file needs
// its anchor for that, which a restored cluster may lack. The connector then reports the row, and
// withholds the issuer heartbeat if it is adverse.
func (t *table) names(l *licence) bool {
	return !l.truth.IsFile || slices.ContainsFunc(t.anchors, func(a list.Anchor) bool { return a.ID == l.anchor.id })
}

func (t *table) Read(_ context.Context, _ time.Time, each func(*rows.Row) error) (rows.ReadResult, error) {
	for l, row := range t.rows {
		r := rows.Row{HasChangedColumn: true}
		if l.truth.IsFile {
			r.Fields[rows.ColumnLicenceKey] = l.truth.ShownLicence
			r.Fields[rows.ColumnPath] = l.exportFile()
		} else {
			r.Fields[rows.ColumnIdentifier] = l.identifier
			r.Fields[rows.ColumnHandle] = l.handleText()
		}

		if l.file != nil {
			r.Fields[rows.ColumnPath] = l.file.exportFile()
		}

		r.Fields[rows.ColumnExpires] = "长期"
		if row.Expires != 0 {
			r.Fields[rows.ColumnExpires] = time.Unix(row.Expires, 0).Format(time.RFC3339)
		}

		if row.Effective != 0 {
			r.Fields[rows.ColumnEffective] = time.Unix(row.Effective, 0).Format(time.RFC3339)
		}

		r.Fields[rows.ColumnStatus] = row.Status
		r.Fields[rows.ColumnChangedAt] = time.Unix(row.ChangedAt, 0).Format(time.RFC3339)
		if err := each(&r); err != nil {
			return rows.ReadResult{}, err
		}
	}

	return rows.ReadResult{AsOf: time.Now()}, nil
}

// exportFile writes the sealed file of l to the disk, and returns its path.
func (l *licence) exportFile() string {
	path := filepath.Join(l.home().dir, l.signed.String()+".pdf")
	check(os.WriteFile(path, l.forms[0].data, 0o600))
	return path
}

// fitsTable reports whether l can have a row, and a connector can run now. A file that shows a
// licence is in that licence's row.
func (l *licence) fitsTable() bool {
	return l.authority().Operated &&
		l.drafts < maxEvents-3 &&
		l.home().list().ApprovalAbove == 0 &&
		len(running(l.home().nodes)) > 0 &&
		l.shows == nil &&
		l.forms[0].format != pdfTwoKeys
}

// replaces reports whether a row supersedes the lower versions of its licence.
func replaces(row model.Row) bool { return row.Status != "" && row.Status != "gibberish" }

// rowOf returns what the table says about l, for the event that a connector states.
func (t *table) rowOf(l *licence, status string) model.Row {
	for higher := l.higher; higher != nil && status == "superseded"; higher = higher.higher {
		if replaces(t.rows[higher]) {
			return model.Row{Status: status}
		}
	}

	l = cmp.Or(l.shows, l)
	row, has := t.rows[l]
	validSince := row.Status == "valid"
	for _, earlier := range slices.Backward(t.read[l]) {
		if !has && passed(earlier.Expires) {
			row.Expires = max(row.Expires, earlier.Expires)
		}

		// A restore to an older valid row does not take back a reinstatement that an interrupted
		// pass has read.
		if validSince = validSince && earlier.Status == "valid"; validSince {
			row.ChangedAt = max(row.ChangedAt, earlier.ChangedAt)
		}
	}

	return row
}

func passed(end int64) bool { return end != 0 && end < int64(now()) }

func (w *world) synchronize() bool {
	l := w.someLicence((*licence).fitsTable)
	if l != nil {
		w.changeTable(l)
	}

	return l != nil
}

// changeTable changes the row of l a few times. The connector starts anew after each change, and
// sometimes crashes.
func (w *world) changeTable(l *licence) {
	w.touch(l)
	l.tabled = true
	a := l.authority()
	t := a.openTable()
	dir := a.connectorDir()
	write := func(word string) {
		if t.rows[l].Status == "valid" {
			t.backup = maps.Clone(t.rows)
		}

		row := model.Row{Status: word, ChangedAt: int64(now())}
		if word == "valid" && l.file == nil {
			row.Expires = w.someExpiry()
		} else if word == "suspended" && w.chance("backdated", 60) {
			row.Effective = row.ChangedAt - 60
		}

		t.rows[l] = row
		w.notef("the row of %s says %+v", l, row)
	}

	restore := func() {
		w.notef("the table of %s is restored", a.ID)
		t.rows = maps.Clone(t.backup)
	}

	loseState := func() {
		w.notef("the connector of %s loses its state", a.ID)
		check(os.RemoveAll(dir))
		clear(t.seen)
	}

	change := func() {
		switch n := w.number("change", 100); {
		case n < 20 && t.backup != nil:
			restore()
		case n < 27:
			w.notef("the row of %s is deleted", l)
			delete(t.rows, l)
		case n < 32:
			loseState()
		default:
			write(pick(w, "word", []string{
				"valid", "valid", "valid", "valid", "suspended", "suspended", "suspended", "revoked",
				"gibberish",
			}))
		}
	}

	steps := []func(){change, change, change}
	if w.chance("rebuilt", 25) { // one machine has both, and chance would rarely lose them at the right time
		steps = []func(){func() { write("valid") }, func() { write("suspended") }, func() {
			restore()
			loseState()
		}}

		w.outcomes.add("operations", "rebuilt connector", "run")
	}

	for _, step := range steps {
		time.Sleep(time.Second) // rows differ in their times
		step()
		w.pass(a, dir)
	}
}

func (w *world) pass(a *authority, dir string) {
	n := pick(w, "node", running(a.home.nodes))
	t := a.table
	node := must(client.New("http://"+n.cfg.API.Listen, client.Config{HTTP: &http.Client{Transport: tap{w, a, n}}}))
	c := must(connector.Open(connector.Config{Client: node, Token: a.Token, Source: t, StateDir: dir, Log: w.log}))
	defer func() { check(c.Close()) }()

	ctx, cancel := context.WithTimeout(context.Background(), writeWithin)
	defer cancel()

	for l, row := range t.rows {
		t.read[l] = append(t.read[l], row)
	}

	out, err := c.RunPass(ctx)
	if h := out.Hold; err == nil && h != nil && (h.Replaces || h.LacksTypes) {
		check(connector.ConfirmHold(dir, h.Code))
		out, err = c.RunPass(ctx)
	}

	w.notef("the connector of %s at %s: %+v, %v", a.ID, n.name, out, err)
	switch {
	case errors.Is(err, connector.ErrUnmappedStatus):
		w.outcomes.add("operations", "pass of a connector", "refused")
		for l, row := range t.rows {
			if row.Status == "gibberish" { // or no pass would ever succeed
				t.rows[l] = model.Row{Status: "suspended", ChangedAt: int64(now())}
			}
		}
	case err != nil:
		w.outcomes.add("operations", "pass of a connector", "interrupted")
	case out.Hold != nil:
		w.outcomes.add("operations", "pass of a connector", "held")
		check(connector.ConfirmHold(dir, out.Hold.Code))
	default:
		w.outcomes.add("operations", "pass of a connector", "complete")
		for l := range t.rows {
			if t.names(l) {
				t.seen[l] = true
			}
		}

		for l := range t.seen {
			if _, has := t.rows[l]; !has && passed(t.read[l][len(t.read[l])-1].Expires) {
				continue // a connector forgets an expired licence whose row is archived, and an officer may renew it
			}

			if _, has := t.rows[l]; !has && t.read[l.later] != nil {
				continue // it follows the row of its later revision
			}

			w.checkFileRow(n, l, t.rows[l])
			if !w.truth.Reflects(n.truth, l.truth, t.rows[l], int64(now())) {
				w.failf("%s is valid after a complete pass, and its row is %+v", l, t.rows[l])
			}

			for lower := l.lower; lower != nil && replaces(t.rows[l]); lower = lower.lower {
				if w.truth.IsRestored(lower.truth.Licence, l.truth.Licence) {
					continue // it follows its own row
				}

				if !w.truth.Reflects(n.truth, lower.truth, model.Row{}, int64(now())) {
					w.failf("%s is valid after a complete pass, and the table has the higher version %s", lower, l)
				}
			}
		}
	}
}

// A tap tells the model what a connector sends. It sometimes ends the connector just before or
// after a batch arrives.
type tap struct {
	*world
	by   *authority
	node *member
}

var errCrash = errors.New("the connector has crashed")

func (t tap) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/issuer-heartbeats" {
		body := must(io.ReadAll(r.Body))
		r.Body = io.NopCloser(bytes.NewReader(body))

		var heartbeat api.IssuerHeartbeat
		check(json.Unmarshal(body, &heartbeat))
		if heartbeat.Action == "" {
			t.truth.RecordHeartbeat(t.by.Code, int64(now()))
		}
	}

	if r.URL.Path == "/v1/authority" {
		return t.readProfile(r)
	}

	if r.URL.Path != "/v1/status-batches" {
		return t.client.RoundTrip(r)
	}

	var in api.Events
	check(json.NewDecoder(r.Body).Decode(&in))
	if t.chance("crash before", 10) {
		return nil, errCrash
	}

	var licences []*licence
	var facts []*model.Fact
	var indexes []uint32
	var wrong error
	for i := range in.Events {
		e := &in.Events[i]
		about, f, err := t.stateEvent(e)
		if f == nil {
			continue
		}

		wrong = errors.Join(wrong, err)
		licences = append(licences, about)
		facts = append(facts, f)
		e.Reason = label(f)
		indexes = append(indexes, uint32(i))
	}

	var receipt api.Receipt
	answer := t.write(t.node, request{route: "POST /v1/status-batches", token: t.by.Token, body: in}, &receipt)
	if answer.ok() && wrong != nil {
		t.failf("the connector has appended a wrong event: %v", wrong)
	}

	for i, f := range facts {
		if answer.refused() {
			t.truth.Drop(f)
		} else if answer.ok() {
			t.logged(t.node, &draft{licence: licences[i]}, f, api.Position{
				Position: receipt.Position,
				Index:    indexes[i],
			}, false)
		}
	}

	if (!answer.ok() && !answer.refused()) || t.chance("crash after", 15) {
		return nil, errCrash
	}

	return &http.Response{StatusCode: answer.status, Body: io.NopCloser(bytes.NewReader(answer.body))}, nil
}

// stateEvent tells the model about one event of a connector. It returns the licence whose status the
// event changes, if any, and an error if the table does not justify the event. The fact is nil for a
// licence outside the table, and for the event that only fixes a subject.
func (t tap) stateEvent(e *api.Event) (about *licence, _ *model.Fact, wrong error) {
	table := t.by.table
	key, isKey := table.keysBySubject[*e.Subject]
	named := where(t.licences, func(l *licence) bool {
		return !l.truth.IsForged && slices.Contains(l.subjects(l.home().subjectKeys), *e.Subject)
	})
	if (len(named) == 0 && !isKey) || *e.Effective == statuslog.MinEffectiveTime {
		return nil, nil, nil
	}

	f := model.Fact{
		Kind:        model.Event,
		Province:    t.by.home.name(),
		Status:      e.Status,
		EffectiveAt: int64(*e.Effective),
		Expires:     int64(e.Expires),
	}
	var row model.Row
	switch {
	case isKey:
		f.Subject = key
		wrong = t.checkKeyEvent(table, f)
	case e.Kind == "affirmation":
		l := named[0]
		l.drafts++
		f.Kind = model.Affirmation
		f.Subject = l.truth.Licence
		f.Expires = affirmedExpiry(*e)
		f.LinksLicence = true // every row of a file has an identifier or a licence key
		row, wrong = t.findCause(l, f)
		if l.hasLicenceKey() && e.Licence != nil {
			wrong = errors.Join(wrong, table.noteKeySubject(l.truth.ShownLicence, *e.Licence))
		}

	default:
		about = named[0]
		about.drafts++
		f.Subject = about.truth.Licence
		row, wrong = t.findCause(about, f)
	}

	t.notef("the connector states: %s", describe(&f))
	stated := t.truth.StateFact(f)
	table.causes[stated] = 0
	if row.Status != "valid" { // a deleted row has no time
		table.causes[stated] = row.ChangedAt
	}

	return about, stated, wrong
}

// findCause returns the row that justifies f: that of l, or else that of its later revision.
func (t tap) findCause(l *licence, f model.Fact) (model.Row, error) {
	table := t.by.table
	row := table.rowOf(l, f.Status)
	row.IsLaterVersion = l.lower != nil
	err := t.truth.CheckFromTable(f, row, table.causes)

	// Contradictory rows state no status. As with a deleted row, "other" ends when the defect does.
	if laterRow, has := table.rows[l.later]; has && f.Status == "other" && laterRow.Status != row.Status {
		return model.Row{}, err
	}

	if err == nil || l.later == nil {
		return row, err
	}

	row = table.rowOf(l.later, f.Status)
	err = t.truth.CheckFromTable(f, row, table.causes)
	if f.Kind == model.Affirmation {
		err = errors.Join(err, t.truth.CheckRestriction(l.truth, f))
	}

	return row, err
}

// readProfile passes on the request for a trust list, and notes its anchors.
func (t tap) readProfile(r *http.Request) (*http.Response, error) {
	response, err := t.client.RoundTrip(r)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}

	raw, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return nil, err
	}

	var profile api.AuthorityProfile
	check(json.Unmarshal(raw, &profile))
	t.by.table.anchors = profile.Anchors
	response.Body = io.NopCloser(bytes.NewReader(raw))
	return response, nil
}

// askOwnBatches folds the batches from which a connector decides.
func askOwnBatches(v *visit) {
	v.NoIdentifier = true
	var entries []statuslog.Entry
	page := api.AuthorityBatchPage{More: true}
	for page.More {
		q := request{route: v.route + "?after=" + page.Next, token: v.licence.authority().Token}
		if page = (api.AuthorityBatchPage{}); !v.send(q, &page).ok() {
			return
		}

		for _, b := range page.Batches {
			entries = append(entries, must(b.Entries())...)
		}
	}

	fold := func(affirmations bool, subjects ...trust.Subject) statuslog.State {
		return statuslog.Fold(where(entries, func(e statuslog.Entry) bool {
			return slices.Contains(subjects, e.Subject) && (e.Kind == statuslog.KindAffirmation) == affirmations
		}), now())
	}

	subjects := v.licence.subjects(v.licence.home().subjectKeys)
	status := ""
	states := []statuslog.State{fold(false, subjects...), fold(true, subjects...).ApplyExpiry(now())}
	if linked := fold(true, subjects...).Licence; linked != nil {
		states = append(states, fold(false, *linked))
	}

	for _, s := range where(states, func(s statuslog.State) bool { return s.Status != 0 }) {
		status = gravest(status, withEnd(s.Status.String(), s.Expires))
	}

	v.hearStatus(status, page.Standing == "fresh" && !page.Overdue)
}
