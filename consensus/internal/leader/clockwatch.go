package leader

import (
	"context"
	"time"
)

// watchInterval is how often a node checks for a jump of its clock, and how often it polls while
// its clock is unconfirmed.
const watchInterval = 500 * time.Millisecond

// Run compares this node's clock with the voters' until ctx ends: at start, before the samples
// expire, and after the clock has jumped.
func (c *Clocks) Run(ctx context.Context) error {
	var polled time.Time
	for {
		if !c.judge() || time.Since(polled) >= ReadingLifetime/2 { // a jump invalidates all samples
			polled = time.Now()
			c.poll(ctx)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(watchInterval):
		}
	}
}

// Contradiction returns how the voters contradict this node's clock, or "". It is cheap enough to
// call for every verdict.
func (c *Clocks) Contradiction() string {
	if why := c.contradiction.Load(); why != nil {
		return *why
	}

	return ""
}

// judge updates the contradiction and reports whether the clock is confirmed. Without enough
// samples the last result stays, so a network partition neither raises nor clears a doubt.
func (c *Clocks) judge() (confirmed bool) {
	c.judging.Lock()
	defer c.judging.Unlock()

	q, _ := c.vote(c.core.Source().View())
	confirmed, contradicted := q.onSelf()
	switch {
	case confirmed && c.contradiction.Swap(nil) != nil:
		c.cfg.Logger.Info("this node's clock agrees with the cluster again")
	case contradicted:
		why := "this node's clock differs from those of its cluster; correct it. Offsets from this clock: " + q.text()
		if c.contradiction.Swap(&why) == nil {
			c.cfg.Logger.Error("verdicts are indeterminate", "why", why)
		}
	}

	return confirmed
}

// onSelf reports whether the samples confirm or contradict this node's clock; they may do neither.
// The tolerance is the full skew, as in verdicts. A majority of all voters decides. Without one, a
// voter and the other provinces together contradict the clock.
func (q *clockComparison) onSelf() (confirmed, contradicted bool) {
	skew := 2 * q.limit
	against := 0
	for _, ahead := range q.ahead {
		if ahead.Abs() > skew {
			against++
		}
	}

	if 2*(len(q.ahead)-against) > q.voters {
		return true, false
	}

	if q.winner() == q.self { // by the other provinces, whose offsets may predate a jump: trust them only after a poll
		return 2*len(q.ahead) > q.voters, false
	}

	return false, 2*against > q.voters || (against > 0 && q.known && q.behind.Abs() > skew)
}
