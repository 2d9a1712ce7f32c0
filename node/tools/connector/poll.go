package connector

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// routineLogReads is the number of authorities whose logs a poll reads although nothing is known to have
// changed. A restore of the cluster or a new trust list is thus noticed at once, and a single authority
// takes part in every poll.
const routineLogReads = 4

// poll reads the logs of the authorities that are due, and then the rows that have changed. Those authorities
// send their changes. The others only store their new rows, and become due. It reports whether it has left out
// an authority that was busy.
func (c *Connector) poll(ctx context.Context, wait waitFunc) (hasSkipped bool, _ error) {
	var skipped atomic.Bool
	idle := c.idleAuthorities(&skipped)
	logReads := c.pools.NewGroup()
	for _, a := range chooseLogsToRead(idle) {
		logReads.Start(workers.Polls, func(j *workers.Job) {
			hasRun := a.PrepareForPoll(ctx, j)
			if !hasRun {
				skipped.Store(true)
			}
		})
	}

	wait(c.whenDone(logReads), c.cfg.PollInterval)

	since := oldestCursor(c.idleAuthorities(&skipped))
	if since.IsZero() {
		return skipped.Load(), nil // no authority can use a poll
	}

	authorities := c.table.members().authorities // one that joins during the read may have no share
	s, _ := c.table.read(ctx, since)
	if s.Err != nil {
		s.Close()
		return false, s.Err
	}

	wait(c.applyPoll(ctx, s, authorities, &skipped), c.cfg.PollInterval)
	c.warnings.checkPoll(s.QueryDuration, c.cfg.PollInterval)
	return skipped.Load(), nil
}

// idleAuthorities returns the authorities that are not busy, and sets skipped if there are others.
func (c *Connector) idleAuthorities(skipped *atomic.Bool) []*authority.Authority {
	all := c.table.members().authorities
	idle := slices.DeleteFunc(slices.Clone(all), (*authority.Authority).IsBusy)
	if len(idle) < len(all) {
		skipped.Store(true)
	}

	return idle
}

// applyPoll gives each authority its share of s, and then closes s. It sets skipped if an authority that had
// something to do was busy. The channel is closed when all have finished.
func (c *Connector) applyPoll(
	ctx context.Context,
	s *snapshot.Snapshot,
	authorities []*authority.Authority,
	skipped *atomic.Bool,
) <-chan struct{} {
	jobs := c.pools.NewGroup()
	for _, a := range authorities {
		share := s.ShareOf(a.Code())
		hasNothingToDo := a.SkipPoll(share)
		if hasNothingToDo {
			continue
		}

		jobs.Start(workers.Polls, func(j *workers.Job) {
			hasRun := a.ApplyPoll(ctx, j, share)
			if !hasRun {
				skipped.Store(true)
			}
		})
	}

	done := c.whenDone(jobs)
	c.goroutines.Go(func() {
		<-done
		s.Close()
	})

	return done
}

// chooseLogsToRead returns the authorities whose logs a poll must read: all that have something to send, and the few
// whose logs were read longest ago. Those few are troubled authorities only if no healthy one needs a routine read.
func chooseLogsToRead(authorities []*authority.Authority) []*authority.Authority {
	var due []*authority.Authority
	var healthy, troubled oldestLogs
	for _, a := range authorities {
		switch a.PollNeed() {
		case authority.NeedsLog:
			due = append(due, a)
		case authority.NeedsRoutine:
			healthy.add(a, a.Status().LogReadID)
		case authority.NeedsRetry:
			troubled.add(a, a.Status().LogReadID)
		case authority.NeedsNothing:
		}
	}

	routine := healthy
	if len(routine) == 0 {
		routine = troubled
	}

	for _, entry := range routine {
		due = append(due, entry.authority)
	}

	return due
}

// oldestLogs keeps the routineLogReads authorities whose logs were read longest ago, the oldest first.
type oldestLogs []logAge

type logAge struct {
	authority *authority.Authority
	readID    uint64 // see authority.Status.LogReadID
}

// add inserts an authority in order, and drops the one whose log was read last if there are too many.
func (o *oldestLogs) add(a *authority.Authority, readID uint64) {
	i := len(*o)
	for i > 0 && (*o)[i-1].readID > readID {
		i--
	}

	*o = slices.Insert(*o, i, logAge{a, readID})
	*o = (*o)[:min(len(*o), routineLogReads)]
}

// oldestCursor returns the time from which a poll must read, or zero if no authority can use a poll. The
// cursor of an authority that has dropped out may be days old, so it counts only if there is no other.
func oldestCursor(authorities []*authority.Authority) time.Time {
	var oldest, oldestDroppedOut time.Time
	for _, a := range authorities {
		if status := a.Status(); status.HasDroppedOut {
			oldestDroppedOut = earlierTime(oldestDroppedOut, status.Cursor)
		} else {
			oldest = earlierTime(oldest, status.Cursor)
		}
	}

	if oldest.IsZero() {
		return oldestDroppedOut
	}

	return oldest
}

// earlierTime returns the earlier of two times, ignoring one that is zero.
func earlierTime(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}

	return a
}
