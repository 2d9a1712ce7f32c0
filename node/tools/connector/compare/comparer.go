package compare

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/node/tools/connector/memo"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A comparer decides about the keys in the scope of a memo, and records each decision there.
type comparer struct {
	memo    *memo.Memo
	view    *state.View // that of the memo
	now     trust.Time  // that of the memo
	orphans *orphanFinder
	backlog *state.BacklogWriter
	result  *Differences
}

// compareParsed compares the rows that have been parsed for m with the store. It corrects read.Census.
func compareParsed(ctx context.Context, m *memo.Memo, read *parse.Result, basis Basis) (*Differences, error) {
	scope := m.Scope()
	c := &comparer{
		memo:    m,
		view:    m.View,
		now:     m.Now,
		orphans: newOrphanFinder(m, scope, basis.OrphansConfirmed),
		backlog: m.Store.NewBacklogWriter(m.View),
		result: &Differences{
			Rows:         m.Store.NewSorter(),
			Read:         read,
			BacklogCount: m.Skipped().AwaitingListing,
			basis:        basis,
		},
	}

	err := c.compareRows(ctx, scope)
	if err == nil {
		c.result.OrphanCount, err = c.orphans.finish(ctx, c.result.Rows.Add)
	}

	c.orphans.close()
	if err = errors.Join(err, c.backlog.Flush()); err != nil {
		c.result.Rows.Close()
		return nil, err
	}

	return c.result, nil
}

// compareRows walks the parsed rows and the stored rows together, in the order of their keys.
func (c *comparer) compareRows(ctx context.Context, scope state.Scope) error {
	stored := newStoredRows(c.view, scope)
	defer stored.close()

	read := c.result.Read
	for group, err := range read.Rows.Groups(ctx) {
		if err != nil {
			return err
		}

		r, tally := read.Census.Merge(group, c.now)
		r.SetReadTime(read.AsOf.UnixMicro())
		for stored.peek() != nil && stored.peek().Key.Less(r.Key) {
			if err := c.compareMissingRow(stored.next()); err != nil {
				return err
			}
		}

		var prev *rules.Row
		if stored.peek() != nil && stored.peek().Key == r.Key {
			prev = stored.next()
		}

		if err := c.compareRow(r, prev, tally); err != nil {
			return err
		}
	}

	for stored.peek() != nil {
		if err := c.compareMissingRow(stored.next()); err != nil {
			return err
		}
	}

	return nil
}

// compareMissingRow is compareRow for a stored row that the table does not have.
func (c *comparer) compareMissingRow(prev *rules.Row) error {
	return c.compareRow(rules.Row{Key: prev.Key, IsMissing: true}, prev, memo.Tally{})
}

// A need is what a comparison has found a row to need.
type need int

const (
	needsNothing     need = iota
	needsListing          // and nothing else, so it goes to the backlog
	needsAttention        // it becomes pending
	needsOrphanCheck      // the orphanFinder decides
)

// compareRow adds r to the result if it needs attention, or to the backlog if it only needs its listing. prev is the
// stored row with its key, or nil, and tally is the key's correction of the census.
func (c *comparer) compareRow(r rules.Row, prev *rules.Row, tally memo.Tally) error {
	// next is never stored, so it needs no reconciled row and no pass. StoreDifferences inherits again.
	next, hasChanged := r.InheritFrom(prev, nil, 0)
	if err := c.orphans.visitRow(&next); err != nil {
		return err
	}

	trace := c.memo.Trace
	trace.AddRow(prev)
	if next.HasOutdatedExpiry() { // in a table without times of change, a later read alone confirms the date
		trace.Unsettle()
	}

	var err error
	switch c.findNeed(&next, hasChanged) {
	case needsNothing:
	case needsListing:
		tally.AwaitsListing = true
		c.result.BacklogCount++
		err = c.backlog.Add(r.Key)
	case needsAttention:
		trace.Unsettle() // the result may never be stored
		err = c.result.Rows.Add(&r)
	case needsOrphanCheck:
		trace.Unsettle()
	}

	return errors.Join(err, c.memo.RecordKey(&r, tally))
}

// findNeed takes the results of rules.Row.InheritFrom.
func (c *comparer) findNeed(r *rules.Row, hasChanged bool) need {
	if r.IsOrphan {
		return needsOrphanCheck
	}

	if hasChanged {
		return needsAttention
	}

	switch d := c.view.Decide(r, c.now); {
	case d.Problem != c.reportedProblem(r.Key), r.IsObsolete(c.now):
		return needsAttention
	case d.Events == nil:
		return needsNothing
	case c.belongsInBacklog(r, &d):
		return needsListing
	}

	return needsAttention
}

// reportedProblem returns the problem that the report shows for a reconciled row, or 0.
func (c *comparer) reportedProblem(key rules.RowKey) rules.Problem {
	if line := c.view.LookupRow(state.TableProblems, key); line != nil {
		return line.Flaw
	}

	return 0
}

// belongsInBacklog reports whether an unchanged row only lacks its listing, as after a restore of the cluster.
// Such rows do not become pending, or else the heartbeat would wait until they had all been stored again.
func (c *comparer) belongsInBacklog(r *rules.Row, d *rules.Decision) bool {
	return !c.result.basis.IsDryRun && c.view.MayWait(r, d, c.now) && c.view.Pending(r.Key) == nil
}
