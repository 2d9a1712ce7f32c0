package leader

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// ClockReadingLifetime is how long a reading of a member's clock is valid, since the clock may
	// be set at any time.
	ClockReadingLifetime = 10 * time.Second
	// maxClockJump is how far this node's wall clock may deviate from its monotonic clock before
	// the readings are discarded.
	maxClockJump = 5 * time.Second
)

// clockReadings stores readings of the other members' clocks. The zero value is ready to use.
type clockReadings struct {
	mu         sync.Mutex
	byMemberID map[string]clockReading
}

// A clockReading is a member's time at an instant of this node's monotonic clock. A jump of this
// node's clock invalidates it: the other clock may have had the same error and been corrected too.
type clockReading struct {
	remoteTime time.Time
	localTime  time.Time // this node's wall clock
	readAt     time.Time
}

// record stores a member's time that was read between sentAt and receivedAt. The error is at most
// half of that interval.
func (r *clockReadings) record(id string, remoteTime, localTime, sentAt, receivedAt time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.byMemberID == nil {
		r.byMemberID = map[string]clockReading{}
	}

	r.byMemberID[id] = clockReading{
		remoteTime: remoteTime,
		localTime:  localTime,
		readAt:     sentAt.Add(receivedAt.Sub(sentAt) / 2),
	}
}

// offsets returns how far the members' clocks are ahead of now, this node's time. It omits invalid
// readings. The offset of selfID is 0.
func (r *clockReadings) offsets(selfID string, memberIDs []string, now time.Time) map[string]time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	offsets := map[string]time.Duration{}
	for _, id := range memberIDs {
		if id == selfID {
			offsets[id] = 0
			continue
		}

		reading, ok := r.byMemberID[id]
		elapsed := time.Since(reading.readAt)
		jump := now.Round(0).Sub(reading.localTime.Round(0)) - elapsed
		if ok && elapsed < ClockReadingLifetime && jump.Abs() < maxClockJump {
			offsets[id] = reading.remoteTime.Add(elapsed).Round(0).Sub(now.Round(0))
		}
	}

	return offsets
}

// A clockComparison holds the data needed to decide whose clock the cluster may use.
type clockComparison struct {
	selfID     string
	offsets    map[string]time.Duration // how far each responding voter's clock is ahead; 0 for selfID
	voterCount int                      // including those that did not respond
	tolerance  time.Duration            // the largest difference between agreeing clocks

	// peerOffset is how far this node's clock is behind the median of the other provinces, if that
	// is known.
	peerOffset    time.Duration
	hasPeerOffset bool
}

// trustedVoterID returns a voter whose clock agrees with a majority of all voters, or "". Without
// such a majority, or with a single voter, the other provinces decide. It prefers this node, to
// avoid needless leadership transfers.
func (c *clockComparison) trustedVoterID() string {
	ids := slices.SortedFunc(maps.Keys(c.offsets), func(a, b string) int {
		return cmp.Or(c.countAgreeing(b)-c.countAgreeing(a), cmp.Compare(a, b))
	})

	if _, isVoter := c.offsets[c.selfID]; isVoter {
		ids = slices.Insert(ids, 0, c.selfID)
	}

	if c.voterCount > 1 {
		for _, id := range ids {
			if 2*c.countAgreeing(id) > c.voterCount {
				return id
			}
		}
	}

	if !c.hasPeerOffset {
		if c.voterCount == 1 {
			return c.selfID // nobody contradicts it
		}

		return ""
	}

	for _, id := range ids {
		if (c.offsets[id] - c.peerOffset).Abs() <= c.tolerance {
			return id
		}
	}

	return ""
}

// countAgreeing counts the voters, id included, whose clocks agree with that of id.
func (c *clockComparison) countAgreeing(id string) int {
	n := 0
	for _, offset := range c.offsets {
		if (offset - c.offsets[id]).Abs() <= c.tolerance {
			n++
		}
	}

	return n
}

// formatOffsets lists how far each clock is ahead of this node's.
func (c *clockComparison) formatOffsets() string {
	var parts []string
	for id, offset := range c.offsets {
		parts = append(parts, fmt.Sprintf("%s %+.0f s", id, offset.Seconds()))
	}

	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
