// Package statusimport decides which rows of a spreadsheet of statuses `hutong issuer import` sends.
//
// An import keeps no state between runs, and cannot know how old the spreadsheet is. It therefore
// accepts the status valid only to settle a doubt that still exists. The package neither parses
// spreadsheets nor sends events.
package statusimport

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxPreviewEvents is the number of events after which no more rows are added to a preview request.
const maxPreviewEvents = 1000

// A Row is one row of a spreadsheet of statuses. If it has an identifier, Plan sets its event's subject.
type Row struct {
	statustable.Row
	Preview api.EventPreview // set by Plan
}

// A Planner compares rows with an authority's status log.
type Planner struct {
	Client      *client.Client
	Token       string                              // the authority's token
	Authority   string                              // the authority's code
	DoubtsByKey map[string]api.Change               // the result of ReadDoubts; if it is nil, no doubt is settled
	OnProgress  func(checkedRows, totalRows uint64) // may be nil
}

// Plan returns the rows to send, and the number of rows that the log already has. It sets Err in the
// rows that it rejects, and skips rows that already have an Err. It fails only if a request fails.
func (p *Planner) Plan(ctx context.Context, rows []*Row) (changes []*Row, loggedCount int, _ error) {
	if err := p.previewRows(ctx, rows); err != nil {
		return nil, 0, err
	}

	return p.selectChanges(ctx, rows)
}

// previewRows sets the preview and the subject of each row that has no error.
func (p *Planner) previewRows(ctx context.Context, rows []*Row) error {
	pendingRows := slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool { return r.Err != nil })
	for len(pendingRows) > 0 {
		// The node counts an event for each version of an identifier.
		request := api.Events{Authority: p.Authority}
		for i, eventCount := 0, 0; i < len(pendingRows) && eventCount < maxPreviewEvents; i++ {
			request.Events = append(request.Events, pendingRows[i].toAPIEvent())
			eventCount += max(statement.LicenceVersion(pendingRows[i].Identifier), 1)
		}

		previews, err := client.RetryWhileBusy(ctx, func() ([]api.EventPreview, error) {
			return p.Client.Preview(ctx, p.Token, request)
		})
		if err != nil {
			return err
		}

		if len(previews) != len(request.Events) {
			return fmt.Errorf("the node returned %d previews for %d events", len(previews), len(request.Events))
		}

		for i, preview := range previews {
			pendingRows[i].Preview = preview
			pendingRows[i].Event.Subject = preview.Subject
			if preview.Fault != "" {
				pendingRows[i].Err = errors.New(preview.Fault)
			}
		}

		pendingRows = pendingRows[len(previews):]
		if p.OnProgress != nil {
			p.OnProgress(uint64(len(rows)-len(pendingRows)), uint64(len(rows)))
		}
	}

	return nil
}

// selectChanges does the rest of Plan's work once the rows have been previewed.
func (p *Planner) selectChanges(ctx context.Context, rows []*Row) (changes []*Row, loggedCount int, _ error) {
	selectedByKey := map[string]*Row{}
	for _, row := range rows {
		if row.Err != nil {
			continue
		}

		key := doubtKey(row.Event.Kind.String(), row.Event.Subject)
		doubt, inDoubt := p.DoubtsByKey[key]
		isLogged, err := p.isLogged(ctx, row)
		if err != nil {
			return nil, 0, err
		}

		earlierRow := selectedByKey[key]
		rowErr := row.validate(doubt, inDoubt)
		switch {
		case isLogged && !inDoubt:
			loggedCount++
		case rowErr != nil:
			row.Err = rowErr
		case earlierRow == nil:
			selectedByKey[key] = row
			changes = append(changes, row)
		case !reflect.DeepEqual(earlierRow.Event, row.Event):
			row.Err = fmt.Errorf("row %d refers to the same licence; import this row separately", earlierRow.Number)
		}
	}

	return changes, loggedCount, nil
}

// isLogged reports whether the licence already has the row's status, effective time and successor.
func (p *Planner) isLogged(ctx context.Context, row *Row) (bool, error) {
	timeMatches := row.Event.Effective.IsZero() || row.Preview.Logged
	if row.Preview.Previous != row.Event.Status || !timeMatches {
		return false, nil
	}

	if row.Event.Successor == nil {
		return row.Preview.Logged || !row.HasStatusValid(), nil
	}

	history, err := client.RetryWhileBusy(ctx, func() (api.History, error) {
		return p.Client.History(ctx, p.Token, api.HistoryRequest{Subject: &row.Event.Subject})
	})
	hasSuccessor := func(logged api.LoggedEvent) bool {
		return !logged.Void && reflect.DeepEqual(logged.Event.Successor, (*api.Link)(row.Event.Successor))
	}

	return slices.ContainsFunc(history.Events, hasSuccessor), err
}

var errNotInDoubt = errors.New("the subject is not in doubt, so its status is left unchanged; if the spreadsheet came from another province's node, specify --doubts-node")

// validate returns an error if a previewed row must not be sent.
func (r *Row) validate(doubt api.Change, inDoubt bool) error {
	// The list of doubts may lag behind the log, so the preview takes precedence.
	previousStatus := r.Preview.Previous
	isAdverseNow := previousStatus != 0 && previousStatus != statuslog.StatusValid &&
		previousStatus != statuslog.StatusInDoubt
	needsDoubt := r.HasStatusValid() || r.Event.Kind != statuslog.KindCredential
	isDateInDoubt := !doubt.InDoubtAfter.IsZero()
	liftsAdverseStatus := r.HasStatusValid() && isAdverseNow
	switch {
	case (needsDoubt && !inDoubt) || liftsAdverseStatus:
		return errNotInDoubt
	case r.HasStatusValid() && isDateInDoubt && r.Event.Expires.IsZero():
		return statement.ErrNoExpiry
	case r.HasStatusValid() && !isDateInDoubt && !r.Event.Expires.IsZero():
		return statustable.ErrChangesExpiry
	case r.Preview.Status != r.Event.Status:
		return fmt.Errorf("the row would have no effect, because the status stays %s", r.Preview.Status)
	case r.Preview.Logged && !r.Event.Effective.IsZero() && previousStatus == statuslog.StatusValid && !inDoubt:
		return errors.New("this change was already sent and has since been lifted; to repeat it, leave the column \"effective\" empty")
	}

	return nil
}

// toAPIEvent returns the row as an event for the node's preview.
func (r *Row) toAPIEvent() api.Event {
	e := api.EventFromLog(&r.Event)
	if r.Identifier != "" {
		e.Subject = nil
		e.Identifier = r.Identifier
	}

	return e
}
