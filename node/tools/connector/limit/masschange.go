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

	s.CompletePass = max(s.CompletePass, s.ClearedPass)
	newRows, err := countHeldRows(ctx, s, v, s.CompletePass, now)
	if err != nil {
		return nil, err
	}

	looksComplete, err := c.checkNewRows(newRows, rowCount, now)
	if err != nil {
		return nil, err
	}

	if looksComplete {
		s.CompletePass = s.Pass
		s.AcceptedRows = rowCount
	}

	var held pendingCounts // old and new rows
	hadHold := prevRecord.CompletePass > s.ClearedPass || newRows.wasHeldBefore
	if !looksComplete || hadHold || c.isOverBudget() { // otherwise there can be none
		if held, err = countHeldRows(ctx, s, v, s.ClearedPass, now); err != nil {
			return nil, err
		}
	}

	heldChangeCount := held.Adverse + held.unreadable + held.Lifted
	isClear := looksComplete && heldChangeCount == 0
	if isClear {
		s.ClearedPass = s.Pass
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

	hold := c.newMassChangeHold(&held, &newRows, looksComplete)
	hold.hasTooManyMarks = !hasRoomForMarks
	return hold, nil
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
	vanished := counts.vanishedCount(s.AcceptedRows - rowCount)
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
		s.HeldFlawsPass = s.Pass
	}

	if counts.restore.looksRestored(vanished > 0) {
		s.HeldLiftsPass = s.Pass
		return true, nil
	}

	return true, c.chargeOrHoldLifts(&counts, limits, now)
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
