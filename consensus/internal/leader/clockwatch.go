package leader

import (
	"context"
	"time"
)

// clockWatchInterval is how often a node checks for a jump of its clock, and how often it polls
// while its clock is unconfirmed.
const clockWatchInterval = 500 * time.Millisecond

// Run compares this node's clock with the voters' until ctx is done: at startup, before the samples
// expire, and after the clock has jumped.
func (c *ClockMonitor) Run(ctx context.Context) error {
	var polledAt time.Time
	for {
		if !c.judgeClock() || time.Since(polledAt) >= ClockReadingLifetime/2 { // a jump invalidates all samples
			polledAt = time.Now()
			c.pollMembers(ctx)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(clockWatchInterval):
		}
	}
}

// DoubtReason returns how the voters contradict this node's clock, or "". It is cheap enough to
// call for every verdict.
func (c *ClockMonitor) DoubtReason() string {
	if reason := c.doubtReason.Load(); reason != nil {
		return *reason
	}

	return ""
}

// judgeClock updates doubtReason and reports whether the clock is confirmed. Without enough samples
// the last result is kept, so a network partition neither raises nor clears a doubt.
func (c *ClockMonitor) judgeClock() (isConfirmed bool) {
	c.judgeMu.Lock()
	defer c.judgeMu.Unlock()

	comparison, _ := c.compare(c.replica.StateSource().View())
	isConfirmed, isContradicted := comparison.judgeLocalClock()
	switch {
	case isConfirmed && c.doubtReason.Swap(nil) != nil:
		c.cfg.Logger.Info("this node's clock agrees with the cluster again")
	case isContradicted:
		reason := "this node's clock differs from those of its cluster; correct it. Offsets from this clock: " + comparison.formatOffsets()
		if c.doubtReason.Swap(&reason) == nil {
			c.cfg.Logger.Error("verdicts are indeterminate", "why", reason)
		}
	}

	return isConfirmed
}

// judgeLocalClock reports whether the samples confirm or contradict this node's clock; they may do
// neither. The tolerance is the full skew, as in verdicts. A majority of all voters decides.
// Without a majority, the clock is contradicted if both a voter and the other provinces disagree
// with it.
func (c *clockComparison) judgeLocalClock() (isConfirmed, isContradicted bool) {
	skew := 2 * c.tolerance
	dissentCount := 0
	for _, offset := range c.offsets {
		if offset.Abs() > skew {
			dissentCount++
		}
	}

	if 2*(len(c.offsets)-dissentCount) > c.voterCount {
		return true, false
	}

	// decided by the other provinces, whose offsets may predate a jump, so trust them only after a
	// poll
	if c.trustedVoterID() == c.selfID {
		return 2*len(c.offsets) > c.voterCount, false
	}

	return false, 2*dissentCount > c.voterCount || (dissentCount > 0 && c.hasPeerOffset && c.peerOffset.Abs() > skew)
}
