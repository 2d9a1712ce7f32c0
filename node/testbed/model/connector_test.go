package model_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/tools/connector"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The operations of an authority whose statuses come from its own table, through the real connector.
// They test the connector against crashes and lost batches. TestRules covers its rules.

// A table is an authority's database. Its rows are never deleted.
type table struct {
	rows   map[*licence]model.Row
	causes map[*model.Fact]int64 // see model.World.CheckFromTable
}

func (a *authority) connectorDir() string { return filepath.Join(a.home.dir, "sync-"+a.ID) }

func (t *table) Read(_ context.Context, _ time.Time, each func(*rows.Row) error) (rows.ReadResult, error) {
	for l, row := range t.rows {
		r := rows.Row{HasChangedColumn: true}
		r.Fields[rows.ColumnIdentifier] = l.identifier
		r.Fields[rows.ColumnHandle] = l.handleText()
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

// fitsTable reports whether l can have a row, and a connector can run now.
func (l *licence) fitsTable() bool {
	return l.authority().Operated &&
		l.drafts < maxEvents-3 &&
		l.home().list().ApprovalAbove == 0 &&
		len(running(l.home().nodes)) > 0 &&
		!l.truth.IsFile &&
		!l.hasOtherNames()
}

// synchronize changes the row of some licence a few times. The connector starts again after each
// change, and sometimes crashes.
func (w *world) synchronize() bool {
	l := w.someLicence((*licence).fitsTable)
	if l == nil {
		return false
	}

	w.focusOn(l)
	l.tabled = true
	a := l.authority()
	if a.table == nil {
		a.table = &table{rows: map[*licence]model.Row{}, causes: map[*model.Fact]int64{}}
	}

	// Without an interval, the connector sends only what is adverse.
	if a.covered && !a.hasInterval && w.chance("sets an interval for its connector", 70) {
		w.toggleInterval(a)
		defer w.toggleInterval(a)
	}

	for range 3 {
		time.Sleep(time.Second) // rows differ in their times
		status := pick(w, "status", []string{"valid", "valid", "suspended", "suspended", "revoked"})
		row := model.Row{Status: status, ChangedAt: int64(now())}
		if status == "valid" {
			row.Expires = int64(pick(w, "expiry", []trust.Time{0, 0, now() - 5, now() + 20, now() + year}))
		} else if status == "suspended" && w.chance("backdated", 60) {
			row.Effective = row.ChangedAt - 60
		}

		a.table.rows[l] = row
		w.notef("the row of %s says %+v", l, row)
		w.runConnectorPass(a, a.connectorDir())
	}

	return true
}

func (w *world) runConnectorPass(a *authority, dir string) {
	n := pick(w, "node", running(a.home.nodes))
	t := a.table
	httpClient := &http.Client{Transport: connectorProxy{w, a, n}}
	node := must(client.New("http://"+n.cfg.API.Listen, client.Config{HTTP: httpClient}))
	c := must(connector.Open(connector.Config{Client: node, Token: a.Token, Source: t, StateDir: dir, Log: w.log}))
	defer func() { check(c.Close()) }()

	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()

	out, err := c.RunPass(ctx)
	if h := out.Hold; err == nil && h != nil && (h.Replaces || h.WithoutRow > 0) {
		check(connector.ConfirmHold(dir, h.Code))
		out, err = c.RunPass(ctx)
	}

	w.notef("the connector of %s at %s: %+v, %v", a.ID, n.name, out, err)
	switch {
	case err != nil:
		w.outcomes.add("operations", "pass of a connector", "interrupted")
	case out.Hold != nil:
		w.outcomes.add("operations", "pass of a connector", "held")
		check(connector.ConfirmHold(dir, out.Hold.Code))
	default:
		w.outcomes.add("operations", "pass of a connector", "complete")
		for l, row := range t.rows {
			if !w.truth.Reflects(n.truth, l.truth, row, int64(now())) {
				w.failf("%s is valid after a complete pass, and its row is %+v", l, row)
			}
		}
	}
}

// A connectorProxy tells the model what a connector sends. It sometimes ends the connector just before or
// after a batch arrives.
type connectorProxy struct {
	*world
	by   *authority
	node *member
}

var errCrash = errors.New("the connector has crashed")

func (t connectorProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/issuer-heartbeats" {
		body := must(io.ReadAll(r.Body))
		r.Body = io.NopCloser(bytes.NewReader(body))

		var heartbeat api.IssuerHeartbeat
		check(json.Unmarshal(body, &heartbeat))
		if heartbeat.Action == "" {
			t.truth.RecordHeartbeat(t.by.Code, int64(now()))
		}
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
		e.Reason = reasonOf(f)
		if t.tableEvents == nil {
			t.tableEvents = map[*model.Fact]api.Event{}
		}

		t.tableEvents[f] = *e
		indexes = append(indexes, uint32(i))
	}

	var receipt api.Receipt
	answer := t.write(t.node, request{route: "POST /v1/status-batches", token: t.by.Token, body: in}, &receipt)
	if answer.ok() && wrong != nil {
		t.failf("the connector has appended a wrong event: %v", wrong)
	}

	for i, f := range facts {
		if answer.isRefused() {
			t.truth.Drop(f)
		} else if answer.ok() {
			t.recordLogged(t.node, &draft{licence: licences[i]}, f, api.Position{
				Position: receipt.Position,
				Index:    indexes[i],
			}, false)
		}
	}

	if (!answer.ok() && !answer.isRefused()) || t.chance("crash after", 15) {
		return nil, errCrash
	}

	return &http.Response{StatusCode: answer.status, Body: io.NopCloser(bytes.NewReader(answer.body))}, nil
}

// stateEvent tells the model about one event of a connector. It returns the licence whose status the
// event changes, and an error if the table does not justify the event. The fact is nil for an
// unknown licence.
func (t connectorProxy) stateEvent(e *api.Event) (about *licence, _ *model.Fact, wrong error) {
	named := filter(t.licences, func(l *licence) bool {
		return !l.truth.IsForged && slices.Contains(l.subjects(l.home().subjectKeys), *e.Subject)
	})
	if len(named) == 0 {
		return nil, nil, nil
	}

	about = named[0]
	about.drafts++
	f := model.Fact{
		Kind:        model.Event,
		Province:    t.by.home.name(),
		Subject:     about.truth.Licence,
		Status:      e.Status,
		EffectiveAt: int64(*e.Effective),
		Expires:     int64(e.Expires),
	}

	table := t.by.table
	row := table.rows[about]
	wrong = t.truth.CheckFromTable(f, row, table.causes)
	t.notef("the connector states: %s", describe(&f))
	stated := t.truth.StateFact(f)
	table.causes[stated] = 0
	if row.Status != "valid" {
		table.causes[stated] = row.ChangedAt
	}

	return about, stated, wrong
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
		return statuslog.Fold(filter(entries, func(e statuslog.Entry) bool {
			return slices.Contains(subjects, e.Subject) && (e.Kind == statuslog.KindAffirmation) == affirmations
		}), now())
	}

	subjects := v.licence.subjects(v.licence.home().subjectKeys)
	status := ""
	states := []statuslog.State{fold(false, subjects...), fold(true, subjects...).ApplyExpiry(now())}
	if linked := fold(true, subjects...).Licence; linked != nil {
		states = append(states, fold(false, *linked))
	}

	for _, s := range filter(states, func(s statuslog.State) bool { return s.Status != 0 }) {
		status = worseStatus(status, applyExpiry(s.Status.String(), s.Expires))
	}

	v.recordStatus(status, page.Standing == "fresh" && !page.Overdue)
}
