package connector

import (
	"context"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

const (
	// summaryTimeout bounds the wait for one summary, and with it the delay of a single run's end.
	summaryTimeout = 30 * time.Second
	// summaryRetryDelay is the pause of a service after a summary has failed.
	summaryRetryDelay = time.Minute
)

// sendSummaries sends the summaries that the authorities have queued, and reports false if a request has failed.
// Unsent summaries stay queued. It gives up once the node fails, and only logs that. Calls must not run concurrently.
func (c *Connector) sendSummaries(ctx context.Context) (ok bool) {
	sweepCtx, giveUp := context.WithCancel(ctx)
	defer giveUp()

	var firstErr error
	var recordErr sync.Once
	jobs := c.pools.NewGroup()
	for _, a := range c.table.members().authorities {
		if !a.HasSummaryToSend() || sweepCtx.Err() != nil {
			continue
		}

		jobs.Start(workers.Summaries, func(*workers.Job) {
			sendCtx, cancel := context.WithTimeout(sweepCtx, summaryTimeout)
			defer cancel()

			err := a.SendSummary(sendCtx)
			if err != nil {
				recordErr.Do(func() { firstErr = err })
			}

			if remote.IsTransient(err) {
				giveUp()
			}
		})
	}

	jobs.Wait()
	if firstErr != nil && !c.areSummariesFailing && ctx.Err() == nil {
		c.cfg.Log.Warn("cannot report how many licences would be turned away; statuses and heartbeats are not affected",
			"error", firstErr)
	}

	c.areSummariesFailing = firstErr != nil
	return firstErr == nil
}

// keepSendingSummaries calls sendSummaries until ctx is done.
func (c *Connector) keepSendingSummaries(ctx context.Context) {
	pause := c.cfg.PollInterval
	for delay.Sleep(ctx, pause) == nil {
		ok := c.sendSummaries(ctx)
		if ok {
			pause = c.cfg.PollInterval
		} else {
			pause = summaryRetryDelay
		}
	}
}
