// Package compare finds the rows of an authority that say something new, and stores them as pending.
//
// A comparison reads the whole table. Table finds its differences, which may take minutes, and StoreDifferences
// stores them. A poll reads only the rows that have changed, and StorePoll does both at once.
package compare

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A Basis is what an authority's state said when it joined a comparison, before the table was read.
type Basis struct {
	Pass             uint64 // any later pass is that of a poll during the comparison
	OrphansConfirmed bool   // as in state.Record
	IsDryRun         bool   // every listing must then be shown, so none goes to the backlog
}

// Differences is the result of a comparison.
type Differences struct {
	// Rows holds the rows that need attention: those that are new to the connector, missing from the table, or
	// at odds with the log, and those of orphans.
	Rows        *state.Sorter
	OrphanCount int  // the orphans that are still valid
	HasBacklog  bool // some rows wait for their listing

	asOf  time.Time
	basis Basis
}

// Table compares all rows of an authority with its store. The caller must close the rows of both read and the
// result. It changes nothing but the backlog and read.Census, so it may run beside the store's owner.
func Table(ctx context.Context, store *state.Store, read *parse.Result, basis Basis) (*Differences, error) {
	v := store.NewView()
	now := trust.TimeOf(time.Now())
	c := &comparer{
		view:    v,
		now:     now,
		orphans: newOrphanFinder(v, store.NewSorter(), basis.OrphansConfirmed, now),
		backlog: store.NewBacklogWriter(v),
		result:  &Differences{Rows: store.NewSorter(), asOf: read.AsOf, basis: basis},
	}

	err := c.compareRows(ctx, read)
	if err == nil {
		c.result.OrphanCount, err = c.orphans.finish(ctx, c.result.Rows.Add)
	}

	c.orphans.close()
	if err = errors.Join(err, c.backlog.Flush(), v.Close()); err != nil {
		c.result.Rows.Close()
		return nil, err
	}

	return c.result, nil
}

// A comparer has the state of one call of Table.
type comparer struct {
	view    *state.View
	now     trust.Time
	orphans *orphanFinder
	backlog *state.BacklogWriter
	result  *Differences
}

// compareRows walks the rows of the table and the stored rows together, in the order of their keys.
func (c *comparer) compareRows(ctx context.Context, read *parse.Result) error {
	stored := newStoredRows(c.view)
	defer stored.close()

	for group, err := range read.Rows.Groups(ctx) {
		if err != nil {
			return err
		}

		// The census has counted each source row, but several rows about one licence must count once.
		var counted *rules.Row
		if len(group) > 1 {
			counted = read.Census.Merge(group, c.now)
		}

		r := rules.MergeRows(group)
		r.SetReadTime(c.result.asOf.UnixMicro())
		if r.Flaw == rules.ProblemTwice && counted != nil {
			read.Census.Block(counted, rules.ProblemTwice, c.now)
		}

		for stored.peek() != nil && stored.peek().Key.Less(r.Key) {
			if err := c.compareMissingRow(stored.next()); err != nil {
				return err
			}
		}

		var prev *rules.Row
		if stored.peek() != nil && stored.peek().Key == r.Key {
			prev = stored.next()
		}

		if err := c.compareRow(r, prev); err != nil {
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
	return c.compareRow(rules.Row{Key: prev.Key, IsMissing: true}, prev)
}

// compareRow adds r to the result if it needs attention, or to the backlog if it only needs its listing. prev is the
// stored row with its key, or nil.
func (c *comparer) compareRow(r rules.Row, prev *rules.Row) error {
	// next is never stored, so it needs no reconciled row and no pass. StoreDifferences inherits again.
	next, hasChanged := r.InheritFrom(prev, nil, 0)
	if err := c.orphans.visitRow(&next); err != nil {
		return err
	}

	if next.IsOrphan {
		return nil // the orphanFinder decides
	}

	if hasChanged {
		return c.result.Rows.Add(&r)
	}

	d := c.view.Decide(&next, c.now)
	reportedProblem := c.reportedProblem(r.Key)
	switch {
	case d.Problem != reportedProblem, next.IsObsolete(c.now):
		return c.result.Rows.Add(&r)
	case d.Events == nil:
		return nil
	case c.belongsInBacklog(&next, &d):
		c.result.HasBacklog = true
		return c.backlog.Add(r.Key)
	}

	return c.result.Rows.Add(&r)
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
