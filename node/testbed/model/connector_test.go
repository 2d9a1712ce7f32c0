package model_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/tools/connector"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations of an authority whose statuses come from its own table, through the real connector.

// A table is an authority's database.
type table struct {
	rows, backup map[*licence]model.Row
	seen         map[*licence]bool // by a complete pass with the present state directory
}

func (t *table) Read(_ context.Context, _ time.Time, each func(*rows.Row) error) (rows.Result, error) {
	for l, row := range t.rows {
		r := rows.Row{Dated: true}
		if l.truth.File {
			r.Fields[rows.Content] = string(l.forms[0].data)
		} else {
			r.Fields[rows.Identifier], r.Fields[rows.Handle] = l.identifier, l.handleText()
		}
		r.Fields[rows.Status], r.Fields[rows.Changed] = row.Status, time.Unix(row.Changed, 0).Format(time.RFC3339)
		if err := each(&r); err != nil {
			return rows.Result{}, err
		}
	}
	return rows.Result{AsOf: time.Now()}, nil
}

// synchronize changes a table a few times. The connector starts anew after each change, and sometimes crashes.
func (w *world) synchronize() bool {
	l := w.someLicence(func(l *licence) bool {
		return l.authority().Operated && l.drafts < maxEvents-3 && l.home().list().ApprovalAbove == 0 && len(running(l.home().nodes)) > 0
	})
	if l == nil {
		return false
	}
	w.touch(l)
	a := l.authority()
	if a.table == nil {
		a.table = &table{rows: map[*licence]model.Row{}, seen: map[*licence]bool{}}
	}
	t, dir := a.table, filepath.Join(a.home.dir, "sync-"+a.ID)
	for range 3 {
		time.Sleep(time.Second) // rows differ in their times
		switch n := w.number("change", 100); {
		case n < 20 && t.backup != nil:
			w.notef("the table of %s is restored", a.ID)
			t.rows = maps.Clone(t.backup)
		case n < 27:
			w.notef("the row of %s is deleted", l)
			delete(t.rows, l)
		case n < 32:
			w.notef("the connector of %s loses its state", a.ID)
			check(os.RemoveAll(dir))
			clear(t.seen)
		default:
			if t.rows[l].Status == "valid" {
				t.backup = maps.Clone(t.rows)
			}
			word := pick(w, "word", []string{"valid", "valid", "valid", "valid", "suspended", "suspended", "suspended", "revoked", "gibberish"})
			t.rows[l] = model.Row{Status: word, Changed: int64(now())}
			w.notef("the row of %s says %s", l, word)
		}
		w.pass(a, dir)
	}
	return true
}

func (w *world) pass(a *authority, dir string) {
	n, t := pick(w, "node", running(a.home.nodes)), a.table
	node := must(client.New("http://"+n.cfg.API.Listen, client.Config{HTTP: &http.Client{Transport: tap{w, a, n}}}))
	c := must(connector.Open(connector.Config{Node: node, Token: a.Token, Source: t, Dir: dir, Log: w.log}))
	defer func() { check(c.Close()) }()
	ctx, cancel := context.WithTimeout(context.Background(), writeWithin)
	defer cancel()
	out, err := c.Pass(ctx)
	w.notef("the connector of %s at %s: %+v, %v", a.ID, n.name, out, err)
	switch {
	case err != nil:
		w.tally.add("operations", "pass of a connector", "interrupted")
	case out.Hold != nil:
		w.tally.add("operations", "pass of a connector", "held")
		check(connector.Confirm(dir, out.Hold.Code))
	default:
		w.tally.add("operations", "pass of a connector", "complete")
		for l := range t.rows {
			t.seen[l] = true
		}
		for l := range t.seen {
			if !w.truth.Reflects(n.truth, l.truth, t.rows[l], int64(now())) {
				w.failf("%s is valid after a complete pass, and its row is %+v", l, t.rows[l])
			}
		}
	}
}

// A tap tells the model what a connector sends. It sometimes ends the connector just before or after a batch arrives.
type tap struct {
	*world
	by   *authority
	node *member
}

var errCrash = errors.New("the connector has crashed")

func (t tap) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/signs-of-life" {
		t.truth.SignOfLife(t.by.Code, int64(now()))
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
	var wrong error
	for i := range in.Events {
		e := &in.Events[i]
		l := where(t.licences, func(l *licence) bool {
			return !l.truth.Forged && slices.Contains(l.subjects(l.home().subjectKeys), *e.Subject)
		})[0]
		f := model.Fact{Kind: model.Event, Province: l.home().name(), About: l.truth.Licence, Status: e.Status, Since: int64(*e.Effective)}
		about := l
		if e.Kind == "affirmation" {
			f.Kind, about = model.Affirmation, nil
		}
		t.notef("the connector states: %s", describe(&f))
		wrong = errors.Join(wrong, t.truth.FromTable(f, t.by.table.rows[l]))
		l.drafts++
		licences, facts = append(licences, about), append(facts, t.truth.State(f))
		e.Reason = label(facts[i])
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
			t.logged(t.node, &draft{licence: licences[i]}, f, api.Position{Position: receipt.Position, Index: uint32(i)}, false)
		}
	}
	if !answer.ok() && !answer.refused() || t.chance("crash after", 15) {
		return nil, errCrash
	}
	return &http.Response{StatusCode: answer.status, Body: io.NopCloser(bytes.NewReader(answer.body))}, nil
}

// askOwnBatches folds the batches from which a connector decides.
func askOwnBatches(v *visit) {
	var entries []statuslog.Entry
	page, subjects := api.OwnBatches{More: true}, v.licence.subjects(v.licence.home().subjectKeys)
	for page.More {
		q := request{route: v.route + "?after=" + page.Next, token: v.licence.authority().Token}
		if page = (api.OwnBatches{}); !v.send(q, &page).ok() {
			return
		}
		for _, b := range page.Batches {
			entries = append(entries, where(must(b.Entries()), func(e statuslog.Entry) bool {
				return slices.Contains(subjects, e.Subject) && e.Kind != statuslog.KindAffirmation
			})...)
		}
	}
	status := ""
	if s := statuslog.Fold(entries, now()); s.Status != 0 {
		status = withEnd(s.Status.String(), s.Expires)
	}
	v.hearStatus(status, page.Standing == "fresh" && !page.Silent)
}
