package model_test

import (
	"context"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/tools/statusimport"
)

// importSheet has an officer import a row about some licence, and often a stale valid row after it.
func (w *world) importSheet() bool {
	d := w.draftEvent(func(l *licence) bool { return !l.truth.IsFile && !l.hasOtherNames() })
	if d == nil {
		return false
	}

	w.importRow(*d)
	if w.chance("a stale spreadsheet", 60) {
		d.licence.drafts++
		d.fact.Status = "valid"
		w.importRow(*d)
	}

	return true
}

// importRow submits d if the planner of `issuer import` selects it. An import must never reinstate
// a licence, and must never skip a status against a valid licence.
func (w *world) importRow(d draft) {
	time.Sleep(time.Second) // the event is later than all others
	d.fact.EffectiveAt = int64(now())
	d.fact.Expires = 0
	n := pick(w, "node", running(d.by.home.nodes))
	if !w.catchUp(n) {
		return
	}

	row := new(statusimport.Row)
	row.Event = d.event("")
	row.Identifier, _ = d.name["identifier"].(string)
	changes, err := w.planImport(n, d.by, row)
	w.notef("%s imports %s: %d selected, %v, %v", d.by.ID, describe(&d.fact), len(changes), row.Err, err)

	answer := w.truth.HealedAnswers(n.truth, d.licence.truth, model.ScopeStatus, int64(now()))
	switch isSelected := len(changes) > 0; {
	case err != nil || row.Preview.Fault != "":
		w.outcomes.add("operations", "row of an import", "interrupted")
	case isSelected && row.HasStatusValid() && answer == model.Invalid:
		w.failf("an import would reinstate %s", d.licence)
	case isSelected:
		w.outcomes.add("operations", "row of an import", "sent")
		w.submit(&d)
	case !row.HasStatusValid() && answer == model.Valid:
		w.failf("an import skips its row, and leaves %s valid", d.licence)
	default:
		w.outcomes.add("operations", "row of an import", "skipped")
	}
}

func (w *world) planImport(n *member, a *authority, rows ...*statusimport.Row) ([]*statusimport.Row, error) {
	ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
	defer cancel()

	node := must(client.New("http://"+n.cfg.API.Listen, client.Config{HTTP: &http.Client{Transport: w.client}}))
	doubts, err := statusimport.ReadDoubts(ctx, node, a.Token, a.home.Code, a.Code)
	if err != nil {
		return nil, err
	}

	planner := statusimport.Planner{Client: node, Token: a.Token, Authority: a.Code, DoubtsByKey: doubts}
	changes, _, err := planner.Plan(ctx, rows)
	return changes, err
}
