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
	prevRecord := c.Store.Record
	if err := c.applyConfirmation(c.namedRowCount()); err != nil {
		return nil, err
	}

	hold, err := c.findHold(ctx, v, now)
	if err != nil || reflect.DeepEqual(c.Store.Record, prevRecord) {
		return hold, err
	}

	return hold, c.Store.SaveRecord()
}

// findHold is MassChange after any confirmation has been applied. It updates the store's Record, but does not save it.
func (c *Checker) findHold(ctx context.Context, v *state.View, now trust.Time) (*Hold, error) {
	s := c.Store
	hasOlderHold := s.CompletePass > s.ClearedPass // a complete table is cleared at once, unless it has held rows
	newRows, looksComplete, err := c.acceptNewRows(ctx, v, now)
	if err != nil {
		return nil, err
	}

	// Counting all held rows, old and new, takes another scan. That is left out if there can be none.
	var held pendingCounts
	hadHold := hasOlderHold || newRows.wasHeldBefore
	if !looksComplete || hadHold || c.isOverBudget() {
		if held, err = countHeldRows(ctx, s, v, s.ClearedPass, now); err != nil {
			return nil, err
		}
	}

	// If nothing is held, this frees the marks of an earlier hold.
	hasRoomForMarks := c.Table.reserveMarks(s, held.markCount(looksComplete, s.IsFirstLoad()))
	if looksComplete && held.Adverse+held.unreadable+held.Lifted == 0 {
		s.ClearedPass = s.Pass
		return nil, nil
	}

	hold := c.newMassChangeHold(&held, &newRows, looksComplete)
	hold.hasTooManyMarks = !hasRoomForMarks
	return hold, nil
}

// acceptNewRows counts and checks the rows that have changed since the table last looked complete. If it looks complete
// again, that is recorded, with its size.
func (c *Checker) acceptNewRows(
	ctx context.Context,
	v *state.View,
	now trust.Time,
) (newRows pendingCounts, looksComplete bool, err error) {
	s := c.Store
	s.CompletePass = max(s.CompletePass, s.ClearedPass) // a table that a person has confirmed counts as complete
	if newRows, err = countHeldRows(ctx, s, v, s.CompletePass, now); err != nil {
		return newRows, false, err
	}

	rowCount := c.namedRowCount()
	looksComplete, err = c.checkNewRows(newRows, rowCount, now)
	if err != nil || !looksComplete {
		return newRows, false, err
	}

	s.CompletePass = s.Pass
	s.AcceptedRows = rowCount
	return newRows, true, nil
}

// isOverBudget reports whether some pass has exceeded a budget, and nobody has confirmed it.
func (c *Checker) isOverBudget() bool {
	s := c.Store
	return max(s.HeldAdversePass, s.HeldLiftsPass, s.HeldFlawsPass) > s.ClearedPass
}

// newMassChangeHold describes the held rows to a person. newRows counts those that are new since the table last
// looked complete.
func (c *Checker) newMassChangeHold(held, newRows *pendingCounts, looksComplete bool) *Hold {
	hold := &Hold{Rows: c.Counts.Rows, ChangeCounts: held.ChangeCounts, Contained: looksComplete}
	lastCoveredPass := held.latestPass
	if !looksComplete {
		// The person also confirms the table's size. So even if no row is held, the code must cover a pass in which
		// the table looked incomplete, and the pass that emptied it.
		lastCoveredPass = max(lastCoveredPass, c.Store.CompletePass+1, c.Store.EmptiedPass)
		hold.Flawed = max(hold.Flawed, newRows.Flawed) // an adverse row counts as flawed even if it is sent
	}

	hold.Code = c.massChangeCode(lastCoveredPass)
	return hold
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
	limits := c.Table.AuthorityLimits(cmp.Or(s.AcceptedRows, rowCount))
	isEmpty := s.EmptiedPass > s.CompletePass // the table was emptied in a pass that has not been accepted
	if s.IsFirstLoad() {
		isPlausible := c.checkFirstLoad(&counts, rowCount, limits)
		return isPlausible && !isEmpty, nil
	}

	// A revocation does not wait for the rest of the table.
	if err := c.chargeOrHoldAdverse(&counts, limits, now); err != nil {
		return false, err
	}

	if isEmpty || counts.isMostlyGarbled(rowCount, c.Counts.Valid) {
		return false, nil
	}

	hasRoomForMarks := c.reserveNewMarks(&counts, limits)
	if !hasRoomForMarks {
		return false, nil
	}

	vanished := counts.vanishedCount(s.AcceptedRows - rowCount)
	isLossPlausible := c.chargeLoss(vanished, limits, now)
	if !isLossPlausible {
		return false, nil
	}

	// The table looks complete, but some kinds of change may still have to wait.
	c.chargeOrHoldUnreadable(&counts, limits, now)
	if counts.restore.looksRestored(vanished > 0) {
		s.HeldLiftsPass = s.Pass
		return true, nil
	}

	return true, c.chargeOrHoldLifts(&counts, limits, now)
}

// chargeLoss charges the licences in force that have vanished from the table to the authority's daily budget. It
// reports false if they do not fit, or if the whole store looks truncated.
func (c *Checker) chargeLoss(vanishedCount int, limits ChangeCounts, now trust.Time) (isPlausible bool) {
	if vanishedCount > 0 && c.Signs.LooksTruncated {
		return false
	}

	return spend(&c.Store.ChangeBudget, ChangeCounts{Missing: vanishedCount}, limits, now)
}

// chargeOrHoldUnreadable charges the unreadable rows to the authority's daily budget for adverse changes. If they do
// not fit, it holds all such rows up to the current pass. The table's budget is not charged, because they cause nothing
// that a repair cannot undo.
func (c *Checker) chargeOrHoldUnreadable(counts *pendingCounts, limits ChangeCounts, now trust.Time) {
	isCharged := spend(&c.Store.ChangeBudget, ChangeCounts{Adverse: counts.unreadable}, limits, now)
	if !isCharged {
		c.Store.HeldFlawsPass = c.Store.Pass
	}
}

// checkFirstLoad reports whether a first load needs no confirmation as a whole. It charges no budget. If the log has
// hold marks from a lost state directory, it holds all adverse statuses.
func (c *Checker) checkFirstLoad(counts *pendingCounts, rowCount int, limits ChangeCounts) (isPlausible bool) {
	if counts.wasHeldBefore { // that hold may also have included suspended licences, which get no mark
		c.Store.HeldAdversePass = c.Store.Pass
	}

	// A mostly adverse load passes if it is within the daily limit, but not if the whole store looks that way.
	if c.Signs.IsMostlyAdverse {
		limits.Adverse = 0
	}

	return counts.isPlausibleFirstLoad(rowCount, limits)
}

// chargeOrHoldAdverse charges the new adverse statuses to the daily budgets of the authority and the table. If they do
// not fit, it holds all adverse statuses up to the current pass.
func (c *Checker) chargeOrHoldAdverse(counts *pendingCounts, limits ChangeCounts, now trust.Time) error {
	currentPass := c.Store.Pass
	c.Store.ChargedPass = currentPass
	isCharged, err := c.spendWithTable(ChangeCounts{Adverse: counts.newAdverse}, limits, now)
	if err != nil || !isCharged {
		c.Store.HeldAdversePass = currentPass
	}

	return err
}

// chargeOrHoldLifts charges the licences that become valid again to the daily budgets of the authority and the table.
// If they do not fit, it holds all such changes up to the current pass. The repair of a bad row is free.
func (c *Checker) chargeOrHoldLifts(counts *pendingCounts, limits ChangeCounts, now trust.Time) error {
	currentPass := c.Store.Pass
	isCharged, err := c.spendWithTable(ChangeCounts{Lifted: counts.Lifted - counts.repairs}, limits, now)
	if err != nil || !isCharged {
		c.Store.HeldLiftsPass = currentPass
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

// reserveNewMarks reserves a hold mark for each new row that would end a licence, and is over its budget. It reports
// false if the authority alone, or the whole table, would add too many events to every node's log.
func (c *Checker) reserveNewMarks(counts *pendingCounts, limits ChangeCounts) (hasRoom bool) {
	if counts.Adverse+counts.unreadable > max(maxHoldMarks, limits.Adverse) {
		return false
	}

	newMarks := 0
	areNewAdverseRowsHeld := c.Store.HeldAdversePass > c.Store.CompletePass
	if areNewAdverseRowsHeld {
		newMarks += counts.Adverse
	}

	areUnreadableRowsHeld := counts.unreadable > limits.Adverse
	if areUnreadableRowsHeld {
		newMarks += counts.unreadable
	}

	return c.Table.reserveMarks(c.Store, c.Store.Marks+newMarks)
}
