package leader

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	callClock = "clock"

	// maxIdleDuration is how long the registry may have been idle before a leader also checks its
	// clock against other provinces. All machines of a province may boot with the same wrong clock,
	// such as a clock set to local time.
	maxIdleDuration = 5 * time.Minute
	// minPeerProvinces is how many other provinces must exist for that check.
	minPeerProvinces = 2
	// peerClockWait is how long after startup a leader waits for the time of other provinces.
	peerClockWait = 15 * time.Second
)

type clockResponse struct {
	_         struct{} `cbor:",toarray"`
	UnixMilli int64
}

// ClockMonitor compares this node's clock with those of the members and of other provinces, so that
// one wrong clock affects only its own node. It is safe for concurrent use.
type ClockMonitor struct {
	cfg       replica.Config
	replica   *replica.Replica
	startedAt time.Time
	readings  clockReadings

	judgeMu     sync.Mutex             // serializes updates of doubtReason
	doubtReason atomic.Pointer[string] // why the voters contradict this clock, or nil

	pollMu     sync.Mutex // held while the members are polled
	polledAt   time.Time  // start of the last poll
	transferMu sync.Mutex // held during a leadership transfer

	futureStateDetectedAt time.Time // when isStateInFuture began to wait for other provinces
}

// newClockMonitor returns the ClockMonitor of a node that has just started, and registers its call.
func newClockMonitor(cfg replica.Config, rep *replica.Replica) *ClockMonitor {
	transport.Handle(
		rep.Endpoint().Handlers(),
		callClock,
		func(context.Context, string, transport.Empty) (clockResponse, error) {
			return clockResponse{UnixMilli: cfg.Clock().UnixMilli()}, nil
		},
	)

	return &ClockMonitor{cfg: cfg, replica: rep, startedAt: time.Now()}
}

// PeerSkewProblem returns why this node must not sign, or "". Every province rejects signed times
// beyond the policy's skew, so a clock that is off by half of it would soon make the province's
// heads stale.
func (c *ClockMonitor) PeerSkewProblem(view *registry.View) string {
	if view.National == nil {
		return ""
	}

	offset, ok := c.peerOffset()
	if !ok || offset.Abs() <= clockTolerance(view) {
		return ""
	}

	direction := "behind"
	if offset < 0 {
		direction = "ahead of"
	}

	return fmt.Sprintf("this node's clock is %s %s the median of the other provinces' clocks; the node will not sign anything",
		offset.Abs().Round(time.Second), direction)
}

func (c *ClockMonitor) peerOffset() (offset time.Duration, ok bool) {
	if c.cfg.PeerClockOffset == nil {
		return 0, false
	}

	return c.cfg.PeerClockOffset()
}

// clockTolerance returns how far two agreeing clocks may differ: half of the skew allowed between
// provinces.
func clockTolerance(v *registry.View) time.Duration {
	skew := national.DefaultPolicy().Skew
	if v.National != nil {
		skew = v.National.Policy.Skew
	}

	return time.Duration(skew) * time.Second / 2
}

// CheckLeaderClock returns nil if this node, the leader, may write its time to the log. If another
// member has the right clock, CheckLeaderClock makes it the leader and the error wraps
// state.ErrNoLeader. If the right clock is unknown, the error is a refusal.
func (c *ClockMonitor) CheckLeaderClock(ctx context.Context) error {
	view := c.replica.StateSource().View()
	startedAt := time.Now()
	comparison, trustedVoterID := c.compare(view)
	if trustedVoterID != c.cfg.NodeID {
		c.pollIfStale(ctx, startedAt)
		comparison, trustedVoterID = c.compare(view)
	}

	switch {
	case comparison.hasPeerOffset && comparison.peerOffset < -comparison.tolerance:
		return trust.Refuse(trust.NotReady,
			"this cluster's clocks are %s ahead of the median of the other provinces' clocks; a write made now could not be published until that much time has passed",
			comparison.peerOffset.Abs().Round(time.Second))
	case trustedVoterID == c.cfg.NodeID && !comparison.hasPeerOffset && c.shouldAwaitPeers(view):
		return fmt.Errorf("%w yet: after a long idle period, this node must first compare its clock with those of other provinces",
			state.ErrNoLeader)
	case trustedVoterID == c.cfg.NodeID:
		return nil
	case trustedVoterID != "":
		c.transferLeadership(ctx, trustedVoterID, comparison.offsets[trustedVoterID])
		return fmt.Errorf("%w: the former leader's clock differs by %s from that of %s, which agrees with the majority",
			state.ErrNoLeader, comparison.offsets[trustedVoterID].Abs().Round(time.Second), trustedVoterID)
	case 2*len(comparison.offsets) <= comparison.voterCount:
		return fmt.Errorf("%w: only %d of %d nodes have reported their time",
			state.ErrNoLeader, len(comparison.offsets), comparison.voterCount)
	}

	return trust.Refuse(trust.NotReady,
		"this cluster's clocks differ by more than %s, and neither a majority of them nor the other provinces can determine which is correct: %s",
		comparison.tolerance, comparison.formatOffsets())
}

// checkTimestamp rejects a command if the clock has jumped since the command got its time, because
// CheckLeaderClock covers only the current time. The error makes the write start over.
func (c *ClockMonitor) checkTimestamp(command any) error {
	timestamp := state.CommandTime(command)
	if timestamp == 0 {
		return nil
	}

	age := time.Duration(c.cfg.Now()-timestamp) * time.Second
	if age.Abs() > clockTolerance(c.replica.StateSource().View()) {
		return fmt.Errorf("%w: the leader's clock jumped by %s during the write", state.ErrNoLeader, age)
	}

	return nil
}

// compare returns the current comparison of the clocks and the voter whose clock is trusted, if
// any.
func (c *ClockMonitor) compare(view *registry.View) (comparison clockComparison, trustedVoterID string) {
	voters := c.replica.Voters()
	comparison = clockComparison{
		selfID:     c.cfg.NodeID,
		voterCount: len(voters),
		tolerance:  clockTolerance(view),
		offsets:    c.readings.offsets(c.cfg.NodeID, voters, c.cfg.Clock()),
	}
	comparison.peerOffset, comparison.hasPeerOffset = c.peerOffset()
	return comparison, comparison.trustedVoterID()
}

// shouldAwaitPeers reports whether the registry has been idle for a long time and the time of other
// provinces may still arrive.
func (c *ClockMonitor) shouldAwaitPeers(v *registry.View) bool {
	if c.cfg.PeerClockOffset == nil ||
		v.LatestCommandTime == 0 ||
		v.OtherProvinceCount() < minPeerProvinces ||
		c.cfg.Now() < v.LatestCommandTime+trust.Time(maxIdleDuration/time.Second) {
		return false
	}

	return time.Since(c.startedAt) < peerClockWait
}

// pollIfStale polls the clocks of the other members, unless a poll has started after since.
func (c *ClockMonitor) pollIfStale(ctx context.Context, since time.Time) {
	c.pollMu.Lock()
	defer c.pollMu.Unlock()

	if c.polledAt.After(since) {
		return
	}

	c.polledAt = time.Now()
	c.pollMembers(ctx)
}

// pollMembers samples the clocks of all other members. It evaluates each response at once, so a
// dead member does not delay the result.
func (c *ClockMonitor) pollMembers(ctx context.Context) {
	transport.Poll(
		ctx,
		replica.WithoutIDs(replica.ServerIDs(c.replica.Servers()), c.cfg.NodeID),
		func(ctx context.Context, id string) (clockResponse, error) {
			// Read the local clock first, so that a jump during the call invalidates the sample.
			sentAt := time.Now()
			localTime := c.cfg.Clock()
			resp, err := transport.Invoke[clockResponse](ctx, c.replica.Endpoint(), id, callClock, transport.Empty{})
			if err != nil {
				return resp, err
			}

			c.readings.record(id, time.UnixMilli(resp.UnixMilli), localTime, sentAt, time.Now())
			c.judgeClock()
			return resp, nil
		},
	)
}

// transferLeadership hands leadership to a member whose clock is correct.
func (c *ClockMonitor) transferLeadership(ctx context.Context, targetID string, offset time.Duration) {
	if !c.transferMu.TryLock() {
		return
	}

	defer c.transferMu.Unlock()

	c.cfg.Logger.Error("transferring leadership because this node's clock is wrong",
		"to", targetID, "their_clock_ahead", offset.Round(time.Second))
	if err := c.replica.TransferLeadership(ctx, targetID); err != nil {
		c.cfg.Logger.Warn("leadership was not transferred", "to", targetID, "error", err)
	}
}

// isStateInFuture reports whether the registry's latest time is further ahead than any correct
// leader could have written, and whether this node's clock is reliable enough to reset that time. A
// cluster whose clocks are all behind sees the same symptom, and a reset would let it accept
// expired credentials. The other provinces are therefore first given peerClockWait to contradict
// this node's clock. Only the leader's loop may call this method.
func (c *ClockMonitor) isStateInFuture(ctx context.Context, view *registry.View) (isInFuture, mayReset bool) {
	if view.LatestCommandTime <= c.cfg.Now()+2*trust.Time(clockTolerance(view)/time.Second) {
		c.futureStateDetectedAt = time.Time{}
		return false, false
	}

	if c.futureStateDetectedAt.IsZero() {
		c.futureStateDetectedAt = time.Now()
	}

	if c.cfg.PeerClockOffset != nil && view.OtherProvinceCount() >= minPeerProvinces &&
		time.Since(c.futureStateDetectedAt) < peerClockWait {
		return true, false
	}

	return true, c.PeerSkewProblem(view) == "" && c.CheckLeaderClock(ctx) == nil
}
