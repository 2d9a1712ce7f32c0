package connector

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

const failureMessage = "cannot keep the status log up to date"

// Run performs passes until ctx is done, and sends listings in the pauses between them. It returns an
// error if the first pass fails, which usually means a wrong setting or a missing heartbeat interval, or if
// the source is incomplete. Other failures are logged, as are ErrApprovalRequired and source.ErrTableChanged
// even in the first pass, and no issuer heartbeat is sent while they last.
//
// For a store, Run ends only if such a failure concerns every authority. Its passes do not wait for a
// comparison or for a busy authority. A failed write to the database in the state directory always ends Run.
func (c *Connector) Run(ctx context.Context) error { return c.db.failure.guard(ctx, c.run) }

func (c *Connector) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	c.skipsBusyTenants = c.isStore()
	c.isService = true
	defer func() {
		cancel()
		c.cancelComparison()
		c.goroutines.Wait()
		c.skipsBusyTenants = false
		c.isService = false
	}()

	log := runLog{connector: c}
	for hasStarted := false; ; {
		startedAt := time.Now()
		outcome, err := c.runServicePass(ctx)
		if ctx.Err() != nil {
			return nil
		}

		if c.cfg.OnOutcome != nil {
			c.cfg.OnOutcome(outcome, err)
		}

		isFirstPass := !hasStarted && c.lastComparison != nil
		hasStarted = c.lastComparison != nil
		awaitsUpgrade := errors.Is(err, ErrApprovalRequired)
		maySucceedLater := awaitsUpgrade || errors.Is(err, source.ErrTableChanged)
		hasFailedToStart := err != nil && isFirstPass && !maySucceedLater
		if hasFailedToStart || errors.Is(err, source.ErrIncomplete) {
			return err
		}

		if hasStarted {
			log.recordPass(&outcome, err)
		}

		pause := c.pauseAfterPass(time.Since(startedAt), isFirstPass, awaitsUpgrade)
		nextPassAt := time.Now().Add(pause)
		c.sendListings(ctx, pause)
		if delay.Sleep(ctx, time.Until(nextPassAt)) != nil {
			return nil
		}
	}
}

// runServicePass is a pass without listings. It waits for no comparison if c skips busy tenants.
func (c *Connector) runServicePass(ctx context.Context) (PassOutcome, error) {
	if !c.skipsBusyTenants {
		err := c.sendChanges(ctx)
		c.reportPassDone()
		return c.currentOutcome(), err
	}

	c.collectComparison()
	var err error
	if c.lastComparison != nil {
		err = c.lastComparison.err
	}

	pollErr := c.pollAndCompare(ctx)
	if err == nil {
		err = pollErr
	}

	return c.currentOutcome(), err
}

// pauseAfterPass returns the time to wait after a pass of the given duration.
func (c *Connector) pauseAfterPass(duration time.Duration, isFirstPass, awaitsUpgrade bool) time.Duration {
	pause := c.capByHeartbeatInterval(c.cfg.PollInterval, 10)
	if awaitsUpgrade { // each refused batch takes an entry in the Raft log
		pause = c.capByHeartbeatInterval(10*c.cfg.PollInterval, 10)
	}

	if c.skipsBusyTenants {
		return pause // the long work is in the background
	}

	// The next pass will take just as long, and must not keep the source busy.
	willReconcileAgain := !isFirstPass && c.anyTenant(func(s *tenantStatus) bool { return s.needsReconcile })
	if c.needsFullComparison() || willReconcileAgain {
		return max(pause, min(duration, c.maxComparisonDelay()))
	}

	return pause
}

// A runLog logs what changes from one pass of Run to the next.
type runLog struct {
	connector   *Connector
	isReady     bool   // the last pass has succeeded
	lastFailure string // the error that was logged last; empty once a pass succeeds
	storeCounts StoreCounts
}

func (l *runLog) recordPass(outcome *PassOutcome, err error) {
	log := l.connector.cfg.Log
	switch {
	case err != nil && err.Error() != l.lastFailure:
		l.lastFailure = err.Error()
		log.Error(failureMessage, "error", err)
	case err == nil && !l.isReady:
		l.lastFailure = ""
		log.Info(ReadyMessage, "rows", outcome.Rows)
	}

	l.isReady = err == nil
	if store := outcome.Store; store != nil {
		l.recordStore(store.StoreCounts)
	}
}

// recordStore logs the counts if they have changed by more than the progress of a load.
func (l *runLog) recordStore(counts StoreCounts) {
	isStillLoading := counts.Loading > 0 && l.storeCounts.Loading > 0
	if counts == l.storeCounts || (isStillLoading && counts.Failing == l.storeCounts.Failing) {
		return
	}

	l.storeCounts = counts
	l.connector.cfg.Log.Info("the state of the authorities has changed",
		"upToDate", counts.UpToDate, "waiting", counts.Waiting, "failing", counts.Failing, "loading", counts.Loading,
		"strayRows", counts.StrayRows, "validStrays", counts.ValidStrays)
}
