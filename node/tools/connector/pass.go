package connector

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// pollAndCompareIfDue polls, and then starts a comparison in the background if one is due. Its results are those of
// poll.
func (c *Connector) pollAndCompareIfDue(ctx context.Context, wait waitFunc) (hasSkipped bool, err error) {
	hasSkipped, err = c.poll(ctx, wait)
	if c.isComparisonDue(err != nil) {
		c.startComparison(ctx, wait)
	}

	return hasSkipped, err
}

// RunPass reads the source, which must be the whole table. It sends the events that are missing
// from the log, and sends an issuer heartbeat if one is due and no Hold prevents it. The first
// pass compares the whole table. Later passes read incrementally, and compare in the background.
// Listings go last. While they are being sent, RunPass goes on reading the source and sending heartbeats.
//
// It fails after sending the adverse changes if the authority has no heartbeat interval. For a store, it
// returns an error only if the table cannot be read or every authority has failed.
func (c *Connector) RunPass(ctx context.Context) (PassOutcome, error) {
	err := c.shared.DB.Guard(ctx, func(ctx context.Context) error {
		err := c.sendChangesAndListings(ctx)
		c.sendSummaries(ctx)
		c.progress.reportPassDone()
		return err
	})
	if failure := c.shared.DB.Failure(); failure != nil {
		return PassOutcome{}, failure
	}

	outcome := c.table.outcome()
	outcome.Gaps = c.sumGaps()
	return outcome, err
}

// sendChangesAndListings alternates between the two until no listing is left.
func (c *Connector) sendChangesAndListings(ctx context.Context) error {
	for {
		err := c.sendChanges(ctx)
		c.progress.endFirstPass()
		if err != nil || !c.hasListingsToSend() {
			return err
		}

		duration := c.pollInterval()
		if c.mustWaitForComparison() {
			duration = c.maxComparisonDelay()
		}

		turn := &authority.Turn{Deadline: time.Now().Add(duration), OnBatch: c.progress.reportListings}
		c.sendListings(ctx, turn, waitForAll)
		if err := ctx.Err(); err != nil {
			return err
		}

		if err := c.table.members().commonFailure(); err != nil || !c.hasListingsToSend() {
			return err
		}
	}
}

// maxPassesPerRound is enough for an authority that loses a race in every pass to fail with that error.
const maxPassesPerRound = authority.MaxLostRaces

// sendChanges makes passes that wait for every authority, until each has finished a round.
func (c *Connector) sendChanges(ctx context.Context) error {
	for range maxPassesPerRound { // each repetition has less to send
		hasSkipped, err := c.completePass(ctx)
		if err != nil {
			return err
		}

		if !hasSkipped && !c.table.members().any((*authority.Status).IsInRound) {
			break
		}
	}

	return c.table.members().commonFailure()
}

// completePass makes one pass, and waits for all its work. That is a poll if the authorities can use one, and
// otherwise a comparison. It reports whether it has left out a busy authority.
func (c *Connector) completePass(ctx context.Context) (hasSkipped bool, _ error) {
	if run := c.collectComparison(); run != nil && errors.Is(run.err, source.ErrIncomplete) {
		return false, run.err
	}

	if !c.mustWaitForComparison() {
		c.waitUntilIdle()
		return c.pollAndCompareIfDue(ctx, waitForAll)
	}

	c.cancelComparison()
	<-c.startComparison(ctx, waitForAll)
	if run := c.collectComparison(); run.err != nil {
		return false, run.err
	}

	return false, ctx.Err()
}

// mustWaitForComparison reports whether a round cannot end without a read of the whole table.
func (c *Connector) mustWaitForComparison() bool {
	hasLostComparison := func(s *authority.Status) bool { return s.HasLostRace && !s.CanPoll() }
	return !c.canAnyPoll() || c.table.members().any(hasLostComparison)
}
