package authority

import (
	"context"

	"github.com/hutong-project/hutong/node/tools/connector/compare"
	"github.com/hutong-project/hutong/node/tools/connector/parse"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// A PollNeed says how urgently a poll should read an authority's log. Only an authority that has read its log
// sends after the poll.
type PollNeed int

// The needs.
const (
	NeedsNothing PollNeed = iota
	NeedsRetry            // each visit would probably repeat the same work in vain
	NeedsRoutine          // nothing is known to have changed
	NeedsLog              // the authority has something to send
)

// PollNeed returns the need of an authority that is not busy. During a hold, it looks for a new confirmation.
func (a *Authority) PollNeed() PollNeed {
	status := a.Status()
	mayBeConfirmed := status.pollNeed != NeedsNothing && status.Hold != nil && !status.HasDroppedOut
	if mayBeConfirmed {
		code, _ := a.folder.ConfirmedCode() // refreshConfirmedCode reads it again, and returns any error
		if code != status.confirmedCode {
			return NeedsLog
		}
	}

	return status.pollNeed
}

// pollNeed is PollNeed without regard to a new confirmation.
func (a *Authority) pollNeed() PollNeed {
	switch {
	case a.agenda.awaitsRows: // the log has been read for an earlier poll, and only the rows are missing
		return NeedsNothing
	case a.table.comparison != nil && !a.table.canPoll(): // the source has only comparisons
		return NeedsNothing
	case a.agenda.isDue:
		return NeedsLog
	case !a.table.canPoll():
		return NeedsNothing
	case a.attempts.hasDroppedOut, a.hold.StopsHeartbeat():
		return NeedsRetry
	}

	return NeedsRoutine
}

// PrepareForPoll reads the log, so that the authority may send once it has stored the next poll. It reports false
// if the authority is busy.
func (a *Authority) PrepareForPoll(ctx context.Context, j *workers.Job) (hasRun bool) {
	return a.offer(func() {
		if err := a.readLog(ctx, j); err != nil {
			a.finishPoll(err)
			return
		}

		// The log was reset or has received a correction, so only a comparison helps. That counts as a lost race
		// and not as a failure, but the next poll need not try again.
		if !a.table.canPoll() {
			a.attempts.err = nil
			a.finishPoll(remote.ErrLogChanged)
			a.agenda.isDue = false
			return
		}

		a.agenda.awaitsRows = true
	})
}

// SkipPoll advances the cursor if the authority has nothing to do for a poll, and reports whether that is so.
// It is quick. A busy authority misses the poll.
func (a *Authority) SkipPoll(share snapshot.Share) (isSkipped bool) {
	if share.RowCount > 0 || a.Status().awaitsRows {
		return false
	}

	a.offer(func() {
		if a.table.canStorePoll(share.Snapshot) {
			a.table.advanceCursor(share.Snapshot, share.LatestChangeAt)
		}
	})

	return true
}

// ApplyPoll stores the authority's rows of a poll. If the authority has read its log for that poll, it also sends
// its changes. It reports false if the authority is busy.
func (a *Authority) ApplyPoll(ctx context.Context, j *workers.Job, share snapshot.Share) (hasRun bool) {
	return a.offer(func() {
		if a.table.canStorePoll(share.Snapshot) {
			if err := a.storePoll(ctx, j, share); err != nil {
				a.finishPoll(err)
				return
			}
		}

		switch {
		case !a.agenda.awaitsRows: // the log has not been read for this poll
		case !a.table.canPoll(): // the comparison has been discarded since then
			a.finishPoll(remote.ErrLogChanged)
		case a.table.canSend(): // otherwise the snapshot is too old, and a later poll sends
			a.finishPoll(a.sendChanges(ctx, j))
		}
	})
}

// storePoll makes the new rows of a poll pending, and advances the cursor. See handleDoubts for remote.ErrLogChanged.
func (a *Authority) storePoll(ctx context.Context, j *workers.Job, share snapshot.Share) error {
	if share.RowCount > maxShortJobRows {
		j.MoveTo(a.longWorkKind())
	} else if share.HasPaths {
		j.MoveTo(workers.FilePolls)
	}

	if share.Err != nil {
		return share.Err
	}

	changes, err := parse.Share(ctx, a.parseConfig(a.info), share)
	if err != nil {
		return err
	}
	defer changes.Rows.Close()

	prevPass := a.store.Pass
	poll := compare.Poll{Result: changes, IgnoresValidRows: a.table.comparisonErr != nil}
	doubts, err := compare.StorePoll(ctx, a.store, poll, a.folder.RecordDropped)
	hasStoredRows := a.store.Pass != prevPass
	if hasStoredRows {
		a.agenda.isDue = true
		a.agenda.needsReconcile = true
		a.table.minIDToSend = max(a.table.minIDToSend, share.ID) // a running comparison may have older rows
	}

	if err != nil {
		return err
	}

	a.table.advanceCursor(share.Snapshot, changes.LatestChangeAt)
	return a.handleDoubts(doubts)
}

// handleDoubts asks for a comparison if a poll has found something that only the whole table can settle. If nothing may
// be sent until then, it discards the last comparison and returns remote.ErrLogChanged, which starts the round again.
func (a *Authority) handleDoubts(doubts compare.Doubts) error {
	a.table.misnamedCount += doubts.MisnamedCount
	if a.table.comparisonErr != nil { // comparisons are failing, so waiting for one would hold up the revocations
		return nil
	}

	if doubts.HasLift {
		a.agenda.requestsComparison = true
	}

	// Rows with doubtful names may be additional, or may have replaced the rows with the proper names.
	maxMissing := a.shared.Limits.AuthorityLimits(a.store.AcceptedRows).Missing
	if a.table.misnamedCount > maxMissing {
		a.discardComparisons()
		return remote.ErrLogChanged
	}

	return nil
}

// finishPoll records the result of a poll's attempt. If the authority has just dropped out, it asks for an early
// comparison, which reads the profiles again and so may find a new token.
func (a *Authority) finishPoll(err error) {
	hadDroppedOut := a.attempts.hasDroppedOut
	a.finishAttempt(err)
	if a.attempts.hasDroppedOut && !hadDroppedOut {
		a.agenda.requestsComparison = true
	}
}
