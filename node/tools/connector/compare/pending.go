package compare

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A DropFunc receives the adverse rows that were held, and that the table has taken back. It is called before
// they are overwritten.
type DropFunc func([]*rules.Row) error

// StoreDifferences makes the rows of a comparison pending, unless a poll has stored a newer status meanwhile.
// If it stores any, it starts a new pass; see state.Record.Pass.
func StoreDifferences(ctx context.Context, store *state.Store, d *Differences, onDrop DropFunc) error {
	return storeRows(ctx, store, d.Rows, onDrop, d.storeRow)
}

// storeRow stores one row that the comparison has found to need attention.
func (d *Differences) storeRow(w *pendingWriter, r *rules.Row) {
	r.SetReadTime(d.Read.AsOf.UnixMicro())
	stored := w.lookup(r.Key)
	if d.isOvertakenByPoll(r, stored.latest()) {
		return
	}

	next, hasChanged := w.inherit(r, stored)
	if w.hasUnknownHoldMark(&next, stored) {
		next.FirstSeenPass = w.pass // so that no earlier confirmation covers it
	}

	isPendingAlready := !hasChanged && state.IsSameRow(&next, stored.pending)
	w.write(r, &next, stored, !isPendingAlready)
}

// isOvertakenByPoll reports whether a poll has stored something newer than r while the comparison ran. prev is the
// stored row, or nil.
func (d *Differences) isOvertakenByPoll(r, prev *rules.Row) bool {
	hasOrphanGotRow := r.IsOrphan && prev != nil && !prev.IsOrphan
	return hasOrphanGotRow || r.PredatesPolledStatus(prev, d.basis.Pass)
}

// A Poll is the rows of an authority that have changed.
type Poll struct {
	*parse.Result
	// IgnoresValidRows is set while the table cannot be compared, because only a complete source may lift a status.
	IgnoresValidRows bool
}

// Doubts holds what a poll has found, and only a comparison can settle.
type Doubts struct {
	MisnamedCount int // the new rows with a doubtful name
	// HasLift is set if a row has become valid, but the poll may have missed other rows of its licence.
	HasLift bool
}

// StorePoll makes the rows of a poll pending if they say something new. If it stores any, it starts a new pass.
// It returns what it has found but must leave to a comparison.
func StorePoll(ctx context.Context, store *state.Store, poll Poll, onDrop DropFunc) (doubts Doubts, _ error) {
	err := storeRows(ctx, store, poll.Rows, onDrop, func(w *pendingWriter, r *rules.Row) {
		poll.storeRow(w, r, &doubts)
	})

	return doubts, err
}

// storeRow stores one row of the poll if it is new and can be trusted, and adds to doubts.
func (p Poll) storeRow(w *pendingWriter, r *rules.Row, doubts *Doubts) {
	r.SetReadTime(p.AsOf.UnixMicro())
	stored := w.lookup(r.Key)
	prev := stored.latest()

	// A poll may have missed other rows of the licence, so not every row may replace the stored one.
	mayReplace := r.PrepareIncremental(prev)
	if !mayReplace {
		doubts.HasLift = doubts.HasLift || isLift(r, prev)
		return
	}

	if p.IgnoresValidRows && r.Status == statuslog.StatusValid {
		return
	}

	doubts.MisnamedCount += CountNewMisnamedRows(r, prev)
	next, hasChanged := w.inherit(r, stored)
	w.write(r, &next, stored, hasChanged)
}

// isLift reports whether r would let a licence pass again whose stored row is prev.
func isLift(r, prev *rules.Row) bool {
	// A bad time of change may be in the future. Every poll would then read the row, and ask for a comparison.
	isSound := r.NamesValidLicence() && !r.HasBadExpires && !r.HasBadChanged
	return isSound && !prev.NamesValidLicence() && !prev.ImpliedByHigherVersion
}

// CountNewMisnamedRows returns how many source rows with a doubtful name r adds to prev, which may be nil.
func CountNewMisnamedRows(r, prev *rules.Row) int {
	switch {
	case !r.MayBeMisnamed():
		return 0
	case r.IsUnnamed() && prev != nil: // SpellingChecksum counts such rows
		return int(max(r.SpellingChecksum-prev.SpellingChecksum, 0))
	case r.IsUnnamed():
		return int(r.SpellingChecksum)
	case prev == nil, prev.IsMissing:
		return 1
	}

	return 0
}

// A pendingWriter stores the rows of one read as one pass.
type pendingWriter struct {
	store   *state.Store
	view    *state.View
	batch   *state.Batch
	pass    uint64
	now     trust.Time
	dropped []*rules.Row // since the last call of the DropFunc
}

// maxDroppedRows bounds the memory of a pendingWriter.
const maxDroppedRows = 10_000

// storeRows calls storeRow with the merged row of each key, and commits what it has written.
func storeRows(
	ctx context.Context,
	store *state.Store,
	rows *state.Sorter,
	onDrop DropFunc,
	storeRow func(*pendingWriter, *rules.Row),
) (err error) {
	if rows.Len() == 0 {
		return nil
	}

	w := &pendingWriter{
		store: store,
		view:  store.NewView(),
		batch: store.NewBatch(),
		pass:  store.Pass + 1,
		now:   trust.TimeOf(time.Now()),
	}
	defer func() { err = errors.Join(err, w.view.Close()) }()

	for group, err := range rows.Groups(ctx) {
		if err != nil {
			return err
		}

		storeRow(w, new(rules.MergeRows(group)))
		if w.view.Err() != nil {
			return nil // Close reports it
		}

		if len(w.dropped) == maxDroppedRows {
			if err := onDrop(w.dropped); err != nil {
				return err
			}

			w.dropped = nil
		}

		if err := w.batch.CommitIfLarge(); err != nil {
			return err
		}
	}

	if err := onDrop(w.dropped); err != nil {
		return err
	}

	hasWritten := store.Pass == w.pass // see pendingWriter.write
	if !hasWritten {
		return nil
	}

	return w.batch.Commit(false)
}

// storedVersions holds what the store has under one key. Either may be nil.
type storedVersions struct{ pending, reconciled *rules.Row }

func (s storedVersions) latest() *rules.Row { return cmp.Or(s.pending, s.reconciled) }

func (w *pendingWriter) lookup(key rules.RowKey) storedVersions {
	return storedVersions{pending: w.view.Pending(key), reconciled: w.view.Reconciled(key)}
}

// inherit returns r with what it inherits from the store and the log, and reports whether it says something new.
func (w *pendingWriter) inherit(r *rules.Row, stored storedVersions) (next rules.Row, hasChanged bool) {
	prev := stored.latest()
	next, hasChanged = r.InheritFrom(prev, stored.reconciled, w.pass)
	w.view.KeepUntilLoggedExpiry(&next, w.now)
	isNewInTable := !r.IsOrphan && (prev == nil || prev.IsOrphan)
	if isNewInTable {
		w.view.InheritFromLog(&next)
	}

	return next, hasChanged
}

// hasUnknownHoldMark reports whether the log has a hold mark for r, although r is unchanged and this state directory
// has reconciled it. A different directory must then have written the mark. r is a result of inherit, and so has the
// present pass only if it has changed.
func (w *pendingWriter) hasUnknownHoldMark(r *rules.Row, stored storedVersions) bool {
	isOldAndReconciled := stored.pending == nil && r.FirstSeenPass != w.pass
	return isOldAndReconciled && w.view.Decide(r, w.now).Effect.NeedsConfirmation
}

// write makes next pending if it needs attention. r is the row as it was read, and next the result of inherit. An
// orphan, and a missing row that was never accepted, are treated separately. Any write advances the store to w.pass.
func (w *pendingWriter) write(r, next *rules.Row, stored storedVersions, needsAttention bool) {
	if w.dropsHeldStatus(r, stored) {
		w.dropped = append(w.dropped, stored.pending)
	}

	switch {
	case r.IsOrphan:
		w.writeOrphan(r)
	case r.IsMissing && !w.wasAccepted(stored) && !w.view.WouldLeaveOrphan(next, w.now):
		// The row came with a table that looked wrong and has left again, so it is forgotten.
		w.batch.Delete(state.TablePending, r.Key)
	case needsAttention:
		w.batch.SetRow(state.TablePending, next)
	default:
		return
	}

	w.store.Pass = w.pass
}

// writeOrphan stores a row that orphanFinder.finish has emitted. One that is not missing deletes the stored orphan.
func (w *pendingWriter) writeOrphan(r *rules.Row) {
	if r.IsMissing {
		r.FirstSeenPass = w.pass
		w.batch.SetRow(state.TablePending, r)
		return
	}

	for _, table := range []state.Table{state.TablePending, state.TableReconciled, state.TableProblems} {
		w.batch.Delete(table, r.Key)
	}
}

// wasAccepted reports whether a row came with a table that looked complete or was confirmed.
func (w *pendingWriter) wasAccepted(stored storedVersions) bool {
	switch {
	case stored.reconciled != nil:
		return true
	case stored.pending == nil:
		return false
	case stored.pending.IsMissing: // an earlier pass has kept it when it left the table
		return true
	}

	// Without an effect, no budget holds a row, so it is held only until its table is accepted.
	awaitsAcceptance := w.store.Holds(stored.pending, rules.Effect{})
	return !awaitsAcceptance
}

// dropsHeldStatus reports whether r takes back an adverse status that the mass-change limit holds.
func (w *pendingWriter) dropsHeldStatus(r *rules.Row, stored storedVersions) bool {
	pending := stored.pending
	if pending == nil || pending.IsUnnamed() || pending.IsLicenceKey() {
		return false
	}

	isAdverse := pending.Status != statuslog.StatusValid && !pending.IsMissing && !pending.Flaw.LeavesStatusUnknown()
	isHeld := isAdverse && w.store.Holds(pending, rules.Effect{IsAdverse: true})
	isUnsent := stored.reconciled == nil || stored.reconciled.Status != pending.Status
	isRetracted := r.IsMissing || r.Status == statuslog.StatusValid
	return isHeld && isUnsent && isRetracted
}
