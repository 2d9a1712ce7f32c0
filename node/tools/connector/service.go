package connector

import (
	"context"
	"errors"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/source"
)

// ReadyMessage is what Run logs after its first successful pass, and after it recovers from a
// failure.
const ReadyMessage = "watching the source for changes"

// Run performs passes until ctx is done, and sends listings in the pauses between them. It returns an
// error if the first pass fails, which usually means a wrong setting or a missing heartbeat interval, or if
// the source is incomplete. Other failures are logged, as are ErrApprovalRequired and source.ErrTableChanged
// even in the first pass, and no issuer heartbeat is sent while they last.
//
// For a store, Run ends only if such a failure concerns every authority. Its passes do not wait for a
// comparison or for a busy authority. A failed write to the database in the state directory always ends Run.
func (c *Connector) Run(ctx context.Context) error { return c.shared.DB.Guard(ctx, c.serve) }

func (c *Connector) serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer c.stopBackgroundWork()
	defer cancel()

	s := &service{Connector: c, wait: waitForAll, log: newServiceLog(c.cfg.Log)}
	if c.table.isShared() {
		s.wait = waitBriefly
	}

	err := s.run(ctx)
	if ctx.Err() != nil {
		return nil
	}

	return err
}

// A service is the state of Run.
type service struct {
	*Connector
	wait waitFunc
	log  *serviceLog
}

// run starts the first comparison, and then makes passes until ctx is done or an error ends the service.
func (s *service) run(ctx context.Context) error {
	firstComparisonFinished := s.startComparison(ctx, s.wait)
	s.goroutines.Go(func() {
		<-firstComparisonFinished
		s.progress.reportPassDone()
	})

	s.goroutines.Go(func() { s.keepSendingSummaries(ctx) })

	for ctx.Err() == nil {
		startedAt := time.Now()
		hadCompared := s.hasCompared()
		err := s.makePass(ctx)
		if ctx.Err() != nil {
			break
		}

		outcome := s.table.outcome()
		if s.cfg.OnOutcome != nil {
			s.cfg.OnOutcome(outcome, err)
		}

		isFirstResult := s.hasCompared() && !hadCompared
		if endsService(err, isFirstResult) {
			return err
		}

		if s.hasCompared() { // until then, a pass has no result
			s.log.recordPass(s.table.members(), &outcome, err)
		}

		if isFirstResult { // the first load says nothing about the duration of the next pass
			startedAt = time.Now()
		}

		s.pause(ctx, s.pauseAfterPass(time.Since(startedAt), err))
	}

	return nil
}

// hasCompared reports whether a pass has collected the result of the first comparison.
func (s *service) hasCompared() bool { return s.lastComparison != nil }

// makePass makes one pass, and collects a comparison that has ended. It returns the failure of the table or of all
// authorities, or nil.
func (s *service) makePass(ctx context.Context) error {
	s.collectComparison()
	dependsOnComparison := !s.hasCompared() || !s.canAnyPoll()
	_, pollErr := s.pollAndCompareIfDue(ctx, s.wait)
	if run := s.runningComparison; run != nil && dependsOnComparison {
		if !s.table.isShared() { // a store never waits, because some of its authorities may be ready for polls
			<-run.done
		}

		s.collectComparison()
	}

	switch last := s.lastComparison; {
	case last != nil && last.err != nil:
		return last.err
	case pollErr != nil:
		return pollErr
	}

	return s.table.members().commonFailure()
}

// endsService reports whether the result of a pass is an error that waiting would not fix.
func endsService(err error, isFirstResult bool) bool {
	maySucceedLater := errors.Is(err, ErrApprovalRequired) || errors.Is(err, source.ErrTableChanged)
	hasFailedToStart := err != nil && isFirstResult && !maySucceedLater
	return hasFailedToStart || errors.Is(err, source.ErrIncomplete)
}

// pause waits for the given duration, and sends listings meanwhile.
func (s *service) pause(ctx context.Context, duration time.Duration) {
	turn := &authority.Turn{Deadline: time.Now().Add(duration), MayGiveUp: true, OnBatch: func(int) {}}
	s.sendListings(ctx, turn, s.wait)
	_ = delay.Sleep(ctx, time.Until(turn.Deadline)) // the caller checks ctx
}
