package state

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// This file has everything that the connector knows about the state directories of earlier releases.

// stateRevision is the revision of an authority's state that needs no migration. Releases up to 1.3
// stored no revision.
const stateRevision = 1

// migrationState is the part of Record that the migrations maintain.
type migrationState struct {
	Revision int `json:",omitzero"`
	// ProposedPass is the pass of the rows whose changes release 1.0 left with a second officer, who may
	// have rejected them. It is 0 if there are none. A row that changes again gets a later pass.
	ProposedPass uint64 `json:",omitzero"`
}

// migrate brings an authority's state to stateRevision. The revision is stored with the next commit, and
// a migration that was interrupted before then is repeated.
func (s *Store) migrate() (err error) {
	if s.Revision >= stateRevision {
		return nil
	}

	s.removeHoldSurcharge()

	v := s.NewView()
	defer func() { err = errors.Join(err, v.Close()) }()

	switch {
	case !v.IsEmpty(tableProposed):
		err = s.holdProposedRows(v)
	case s.Pass > s.ClearedPass: // otherwise no row is held
		s.ProposedPass = max(s.ProposedPass, v.findProposedPass())
	}

	if err != nil || v.err != nil {
		return err // Close reports v.err
	}

	s.Revision = stateRevision
	return nil
}

// removeHoldSurcharge removes what releases 1.1 to 1.3 add to the stored budgets during a hold. It would
// use up the daily limits.
func (s *Store) removeHoldSurcharge() {
	const surcharge = 1e12
	for i, used := range s.Used {
		if used > surcharge/2 { // some of it may have drained
			s.Used[i] = max(0, used-surcharge)
		}
	}
}

// holdProposedRows gives the rows that release 1.0 has left pending beside its proposals a pass of their
// own. They would otherwise be sent at once.
func (s *Store) holdProposedRows(v *View) error {
	s.Pass++
	s.ProposedPass = s.Pass
	w := s.NewBatch()
	for r := range v.Rows(TablePending) {
		r.FirstSeenPass = s.Pass
		w.SetRow(TablePending, r)
		if err := w.CommitIfLarge(); err != nil {
			return err
		}
	}

	if v.err != nil {
		return nil // Close reports it
	}

	w.Clear(tableProposed)
	return w.Commit(true)
}

// proposedRowFlag is the bit of boolFields with which releases 1.1 to 1.3 mark the rows of ProposedPass.
const proposedRowFlag = 1 << 12

// findProposedPass returns the pass of the pending rows that have proposedRowFlag, or 0.
func (v *View) findProposedPass() uint64 {
	it := v.newIterator(TablePending)
	defer func() { v.recordError(it.Close()) }()

	for it.First(); it.Valid(); it.Next() {
		value := it.Value()
		afterKey := value[min(len(value), len(rules.RowKey{})):]
		flags, _ := binary.Varint(afterKey) // the next pass reports a corrupt row
		if flags&proposedRowFlag != 0 {
			r, err := decodeRow(value)
			v.recordError(err)
			return r.FirstSeenPass
		}
	}

	return 0
}

// WasProposed reports whether a second officer may have rejected the change in r; see migrationState.
func (v *View) WasProposed(r *rules.Row) bool {
	return v.proposedPass != 0 && r.FirstSeenPass == v.proposedPass && !r.IsOrphan
}

// Decide is rules.Decide, except that every change in a row of ProposedPass needs a confirmation.
func (v *View) Decide(r *rules.Row, now trust.Time) rules.Decision {
	d := rules.Decide(r, v.View, now)
	if d.Events != nil && v.WasProposed(r) {
		isAdverse := d.Effect.IsAdverse || slices.ContainsFunc(d.Events, v.RestrictsValidity)
		d.Effect = rules.Effect{IsAdverse: isAdverse, LiftsStatus: !isAdverse, NeedsConfirmation: true}
	}

	return d
}

// dropStoredRemarks removes the free text that a row of release 1.3 or earlier may have, and the flaw that it
// caused.
func dropStoredRemarks(r *rules.Row) {
	r.SourceStatus = ""
	if statement.CheckReason(r.Reason) != nil {
		r.Reason = ""
	}

	if r.Flaw == rules.ProblemBadReason {
		r.Flaw = 0
	}
}
