// Package limit decides what must wait for a person: a mass change, the licences that a new state directory finds
// without a row, and a source whose name is new or taken. It owns the daily budgets, and derives the codes with
// which a person confirms a Hold.
package limit

import (
	"cmp"
	"context"
	"reflect"

	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A Checker checks one authority's pending rows against its last comparison. Its methods change the store, so only
// the store's owner may call them.
type Checker struct {
	Store         *state.Store
	Table         Table
	ConfirmedCode string // the code that a person has confirmed, or ""

	// These are from the last comparison.
	Counts      parse.Counts
	OrphanCount int
	Signs       Signs
}

// MassChange records durably which pending rows may be sent, and returns the change that
// must wait for a person's confirmation, or nil.
//
// A faulty UPDATE could revoke or reinstate thousands of licences, and a revocation is hard to undo.
// So adverse changes and reinstatements have daily budgets. Changes beyond them are held, and affect
// no other licence. If the table itself looks incomplete, all new rows are held, except for adverse
// statuses within their budget: holding back a revocation is a risk too.
func (c *Checker) MassChange(ctx context.Context, v *state.View, now trust.Time) (*Hold, error) {
	s := c.Store
	prevRecord := s.Record
	rowCount := c.namedRowCount()
	if err := c.applyConfirmation(rowCount); err != nil {
		return nil, err
	}

	s.Checked = max(s.Checked, s.Cleared)
	newRows, err := countHeldRows(ctx, s, v, s.Checked, now)
	if err != nil {
		return nil, err
	}

	looksComplete, err := c.checkNewRows(newRows, rowCount, now)
	if err != nil {
		return nil, err
	}

	if looksComplete {
		s.Checked = s.Pass
		s.Rows = rowCount
	}

	// Count the rows that are still held, old and new, unless there can be none.
	var held pendingCounts
	hasEarlierHold := prevRecord.Checked > s.Cleared || newRows.wasHeldBefore
	lastPassOverBudget := max(s.Held, s.HeldLifts, s.HeldFlaws)
	exceedsBudget := lastPassOverBudget > s.Cleared
	if !looksComplete || hasEarlierHold || exceedsBudget {
		if held, err = countHeldRows(ctx, s, v, s.Cleared, now); err != nil {
			return nil, err
		}
	}

	heldChangeCount := held.Adverse + held.unreadable + held.Lifted
	isClear := looksComplete && heldChangeCount == 0
	if isClear {
		s.Cleared = s.Pass
	}

	hasRoomForMarks := c.Table.reserveMarks(s, held.markCount(looksComplete, s.IsFirstLoad()))
	if !reflect.DeepEqual(s.Record, prevRecord) {
		if err := s.SaveRecord(); err != nil {
			return nil, err
		}
	}

	if isClear {
		return nil, nil
	}

	if !looksComplete {
		// Even if no row counts, the code must cover the pass that emptied the table, and a pass after Checked.
		// Otherwise its confirmation would not accept the table's present size; see applyConfirmation.
		held.latestPass = max(held.latestPass, s.Emptied, s.Checked+1)
		held.Flawed = max(held.Flawed, newRows.Flawed) // an adverse row counts as flawed even if it is sent
	}

	return &Hold{
		Code:         c.massChangeCode(held.latestPass),
		Rows:         c.Counts.Rows,
		ChangeCounts: held.ChangeCounts,
		Contained:    looksComplete,

		hasTooManyMarks: !hasRoomForMarks,
	}, nil
}

// namedRowCount returns the size of the table for the limits. A table that loses its identifiers has shrunk, but is
// not empty.
func (c *Checker) namedRowCount() int {
	if c.Counts.Rows == 0 {
		return 0
	}

	return max(c.Counts.Rows-c.Counts.EmptyNames, 1)
}

// checkNewRows reports whether a table of rowCount rows with these new changes looks complete. It
// charges the changes to their budgets, or holds those that exceed them.
//
// An incomplete table stops the heartbeat, and with it every licence of the authority. So a table counts
// as incomplete only if the connector cannot tell which licences might wrongly pass.
func (c *Checker) checkNewRows(counts pendingCounts, rowCount int, now trust.Time) (looksComplete bool, _ error) {
	s := c.Store
	limits := c.Table.AuthorityLimits(cmp.Or(s.Rows, rowCount))
	isEmpty := s.Emptied > s.Checked // the table was emptied in a pass that has not been accepted
	if s.IsFirstLoad() {
		if counts.wasHeldBefore { // the lost hold may also include suspended licences, which have no mark
			s.Held = s.Pass
		}

		// A mostly adverse load passes if it is within the daily limit, but not if the whole store looks that way.
		if c.Signs.IsMostlyAdverse {
			limits.Adverse = 0
		}

		return !isEmpty && counts.isPlausibleFirstLoad(rowCount, limits), nil
	}

	// A revocation does not wait for the rest of the table.
	if err := c.chargeAdverse(&counts, limits, now); err != nil {
		return false, err
	}

	if isEmpty || counts.isMostlyGarbled(rowCount, c.Counts.Valid) {
		return false, nil
	}

	hasRoomForMarks := c.reserveNewMarks(&counts, limits)
	vanished := counts.vanishedCount(s.Rows - rowCount)
	isPartOfTruncation := vanished > 0 && c.Signs.LooksTruncated
	if !hasRoomForMarks || isPartOfTruncation {
		return false, nil
	}

	isLossWithinLimit := spend(&s.ChangeBudget, ChangeCounts{Missing: vanished}, limits, now)
	if !isLossWithinLimit {
		return false, nil
	}

	// Unreadable rows are charged as adverse changes, but only to the authority's budget and not to the table's,
	// because they cause nothing that a repair cannot undo.
	areFlawsWithinLimit := spend(&s.ChangeBudget, ChangeCounts{Adverse: counts.unreadable}, limits, now)
	if !areFlawsWithinLimit {
		s.HeldFlaws = s.Pass
	}

	if counts.looksRestored(vanished) {
		s.HeldLifts = s.Pass
		return true, nil
	}

	return true, c.chargeLifts(&counts, limits, now)
}

// chargeAdverse charges the new adverse statuses to the budgets. If they do not fit, it holds those of all passes up to
// the current one.
func (c *Checker) chargeAdverse(counts *pendingCounts, limits ChangeCounts, now trust.Time) error {
	currentPass := c.Store.Pass
	c.Store.Adverse = currentPass
	isCharged, err := c.spendWithTable(ChangeCounts{Adverse: counts.newAdverse}, limits, now)
	if err != nil || !isCharged {
		c.Store.Held = currentPass
	}

	return err
}

// chargeLifts is like chargeAdverse, for the new reinstatements. The repair of a bad row is free.
func (c *Checker) chargeLifts(counts *pendingCounts, limits ChangeCounts, now trust.Time) error {
	currentPass := c.Store.Pass
	isCharged, err := c.spendWithTable(ChangeCounts{Lifted: counts.Lifted - counts.repairs}, limits, now)
	if err != nil || !isCharged {
		c.Store.HeldLifts = currentPass
	}

	return err
}

// spendWithTable charges a change to the budgets of both the authority and the table, if it fits both.
func (c *Checker) spendWithTable(change, limits ChangeCounts, now trust.Time) (fits bool, err error) {
	if change == (ChangeCounts{}) {
		return true, nil
	}

	authorityBudget := c.Store.ChangeBudget // a copy, which is dropped if the table has no room
	fits = spend(&authorityBudget, change, limits, now)
	if !fits {
		return false, nil
	}

	fits, err = c.Table.spend(change, now)
	if !fits || err != nil {
		return false, err
	}

	c.Store.ChangeBudget = authorityBudget
	return true, nil
}

// reserveNewMarks reserves the hold marks of the new rows. It reports false if they would add too many events to
// every node's log.
func (c *Checker) reserveNewMarks(counts *pendingCounts, limits ChangeCounts) (hasRoom bool) {
	if counts.Adverse+counts.unreadable > max(maxHoldMarks, limits.Adverse) {
		return false
	}

	newMarks := 0
	areNewAdverseRowsHeld := c.Store.Held > c.Store.Checked // see chargeAdverse
	if areNewAdverseRowsHeld {
		newMarks += counts.Adverse
	}

	if counts.unreadable > limits.Adverse {
		newMarks += counts.unreadable
	}

	return c.Table.reserveMarks(c.Store, c.Store.Marks+newMarks)
}
