package connector

import (
	"errors"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
)

// capByHeartbeatInterval limits d to the shortest heartbeat interval divided by divisor, if there is an
// interval.
func (c *Connector) capByHeartbeatInterval(d, divisor time.Duration) time.Duration {
	if interval := c.table.members().shortestHeartbeatInterval(); interval != 0 {
		return min(d, interval/divisor)
	}

	return d
}

// pollInterval returns the usual time between two passes.
func (c *Connector) pollInterval() time.Duration {
	return c.capByHeartbeatInterval(c.cfg.PollInterval, 10)
}

// canAnyPoll reports whether polls are of use to some authority.
func (c *Connector) canAnyPoll() bool { return c.table.members().any((*authority.Status).CanPoll) }

// isComparisonDue reports whether the next comparison should start.
func (c *Connector) isComparisonDue(hasPollFailed bool) bool {
	switch last := c.lastComparison; {
	case c.runningComparison != nil:
		return false
	case last == nil, last.trustList != c.shared.Node.LatestTrustList():
		return true
	case hasPollFailed: // the source is probably down, so a comparison would only burden the nodes
		return time.Since(last.finishedAt) >= c.maxComparisonDelay()
	default:
		return time.Since(last.finishedAt) >= c.comparisonDelay()
	}
}

func (c *Connector) maxComparisonDelay() time.Duration {
	return c.capByHeartbeatInterval(c.cfg.CompareInterval, 4)
}

// comparisonDelay returns the time between the last comparison and the next. It lets comparisons take a
// hundredth of the time, or up to a fifth while some authority is waiting for one. A heartbeat interval may
// require more frequent comparisons, because each issuer heartbeat needs one.
func (c *Connector) comparisonDelay() time.Duration {
	last := c.lastComparison
	maxDelay := c.maxComparisonDelay()
	if last.err != nil {
		// Every heartbeat is at stake, so the pause depends only on how long the nodes were kept busy.
		logReadDuration := last.tableReadAt.Sub(last.startedAt)
		return min(4*logReadDuration, maxDelay)
	}

	if last.isOnlyWayToRead { // a revocation has no other way to arrive
		return min(last.duration(), maxDelay)
	}

	if c.needsOneComparison() && !c.canAnyPoll() { // as after a restore of the cluster; nothing is sent until then
		return 0
	}

	routineDelay := max(100*last.duration(), 10*c.cfg.PollInterval)
	delay := min(routineDelay, maxDelay)
	if urgency := c.comparisonUrgency(); urgency > 0 {
		urgentDelay := float64(4*last.duration()) / urgency // at full urgency, comparisons take a fifth of the time
		delay = time.Duration(min(float64(delay), urgentDelay))
	}

	// If an authority has missed a comparison, its heartbeat must last from the start of the one before to the end
	// of the next: three comparisons and two pauses. This delay leaves the time of a fourth comparison to spare.
	if interval := c.table.members().shortestHeartbeatInterval(); interval != 0 && c.needsOneComparison() {
		delay = min(delay, interval/2-2*last.duration())
	}

	return delay
}

// needsOneComparison reports whether some authority is in order, except that it has missed or lost a comparison.
func (c *Connector) needsOneComparison() bool {
	return slices.ContainsFunc(c.table.members().authorities, func(a *authority.Authority) bool {
		return !a.IsComparing() && a.Status().NeedsOneComparison
	})
}

// comparisonUrgency returns a number from 0, if nobody is waiting for a comparison, to 1.
//
// A held or failing authority may stay so for weeks. It counts only with its share of the rows, or else
// one tiny authority would keep the database busy. An authority that needs just one comparison counts fully.
func (c *Connector) comparisonUrgency() float64 {
	m := c.table.members()
	isUnidentified := func(p Profile) bool { return remote.IsTransient(p.Err) }
	if slices.ContainsFunc(m.unusableProfiles, isUnidentified) || c.needsOneComparison() {
		return 1
	}

	var waitingRows, totalRows int
	for _, a := range m.authorities {
		weight := c.table.rowCount(a.Code()) + 1 // an authority without rows counts too
		totalRows += weight
		if !a.IsComparing() && a.Status().AwaitsRepair {
			waitingRows += weight
		}
	}

	return float64(waitingRows) / float64(max(totalRows, 1))
}

// pauseAfterPass returns the time to wait after a pass of the given duration, which has ended with err.
func (c *Connector) pauseAfterPass(duration time.Duration, err error) time.Duration {
	pause := c.pollInterval()
	if errors.Is(err, ErrApprovalRequired) { // each refused batch takes an entry in the Raft log
		pause = c.capByHeartbeatInterval(10*c.cfg.PollInterval, 10)
	}

	// If all authorities go through their pending rows again, the next pass will take just as long.
	// The pause is then as long as the pass, so that passes do not take nearly all of the time.
	willAllReconcile := !c.table.members().any(func(s *authority.Status) bool { return !s.NeedsReconcile })
	if willAllReconcile {
		return max(pause, min(duration, c.maxComparisonDelay()))
	}

	return pause
}
