package authority

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/remote"
)

// A Turn is a time in which an authority sends listings from its backlog. Turns fill the pauses between polls.
type Turn struct {
	Deadline time.Time
	// MayGiveUp is set if a later turn follows in any case. A node that is busy or unreachable then only
	// ends this one.
	MayGiveUp bool
	OnBatch   func(listingCount int)
}

// listingTurns is what an authority remembers of its turns.
type listingTurns struct {
	lastAt        time.Time
	minSnapshotID uint64 // the first that began after the last turn
	lostRaces     int    // the batches in a row whose numbers another writer has taken
	err           error  // why no listings are sent until the next comparison, or nil
}

// TakeTurn sends listings until the deadline, and at least one batch. It does nothing if the authority is busy,
// or if listings would delay something else.
func (a *Authority) TakeTurn(ctx context.Context, turn *Turn) {
	a.offer(func() {
		if !a.mayTakeTurn() {
			return
		}

		a.turns.lastAt = time.Now()
		a.turns.lostRaces = 0
		err := a.sendBacklog(ctx, turn)
		a.turns.minSnapshotID = a.shared.NextSnapshotID()
		isLeftToNextTurn := turn.MayGiveUp && remote.IsTransient(err)
		if ctx.Err() != nil || isLeftToNextTurn {
			return
		}

		if err != nil {
			a.logFailure(err)
		}

		a.turns.err = err
	})
}

// hasListingsToSend reports whether the authority has a backlog, and no trouble that a turn would have to wait for.
func (a *Authority) hasListingsToSend() bool {
	isInOrder := a.attempts.hasSent && a.sendFailure() == nil && a.maySendHeartbeat()
	return a.sender.HasBacklog() && isInOrder
}

// mayTakeTurn reports whether listings would delay nothing else now.
//
// A turn reads the log, after which the authority may send its changes only once it has read the table again; see
// tableCopy.canSend. So a turn must never come between those two reads, and must not follow another turn directly.
func (a *Authority) mayTakeTurn() bool {
	switch {
	case !a.hasListingsToSend():
		return false
	case a.agenda.awaitsRows, a.agenda.isDue: // a poll is about to send changes, which go first
		return false
	case a.table.canPoll():
		hasPolledSinceLastTurn := a.table.storedID >= a.turns.minSnapshotID
		return hasPolledSinceLastTurn
	}

	return !a.agenda.awaitsComparison // without polls, a running comparison is the next read of the table
}

// sendBacklog sends batches of listings until none is left or the deadline has passed.
func (a *Authority) sendBacklog(ctx context.Context, turn *Turn) error {
	// A connector that has been replaced must not list rows which its successor may not have.
	profile, err := a.session.Profile(ctx)
	if err != nil {
		return err
	}

	if profile.HighestSourceInstance(a.shared.SourceName) > a.store.Instance {
		a.agenda.needsReconcile = true // registerSource then holds the authority
		a.agenda.isDue = true
		return nil
	}

	for {
		if err := a.sendListingBatch(ctx, turn); err != nil {
			return err
		}

		if !a.hasListingsToSend() || !time.Now().Before(turn.Deadline) {
			return nil
		}
	}
}

// sendListingBatch sends one batch, unless another writer takes its number, and then reads the log. Such a lost race
// is an error only after MaxLostRaces in a row.
func (a *Authority) sendListingBatch(ctx context.Context, turn *Turn) error {
	count, err := a.sender.Listings(ctx, a.info, turn.MayGiveUp)
	err = a.explainRefusal(ctx, err)
	switch {
	case err == nil:
		a.turns.lostRaces = 0
		turn.OnBatch(count)
	case errors.Is(err, remote.ErrLogChanged) && a.turns.lostRaces != MaxLostRaces:
		a.turns.lostRaces++
	default:
		return err
	}

	_, err = a.refreshLogCopy(ctx)
	return err
}
