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

	// maxIdle is how long the registry may have been idle before a leader also wants the time of
	// other provinces. All machines of a province may boot with the same wrong clock, such as one
	// in local time.
	maxIdle = 5 * time.Minute
	// enoughPeers is how many other provinces must exist for that check.
	enoughPeers = 2
	// peerWait is how long after its start a leader waits for their time.
	peerWait = 15 * time.Second
)

type clockResponse struct {
	_         struct{} `cbor:",toarray"`
	UnixMilli int64
}

// Clocks compares this node's clock with those of the members and of other provinces, so that one
// wrong clock affects only its own node. It is safe for concurrent use.
type Clocks struct {
	cfg     replica.Config
	core    *replica.Replica
	opened  time.Time
	samples samples

	judging       sync.Mutex             // serializes updates of contradiction
	contradiction atomic.Pointer[string] // why the voters contradict this clock, or nil

	asking    sync.Mutex // held while the members are polled
	asked     time.Time  // start of the last poll
	resigning sync.Mutex // held during a leadership transfer

	futureSince time.Time // when stateInFuture began to wait for other provinces
}

// newClocks returns the Clocks of a node that has just started, and registers its call.
func newClocks(cfg replica.Config, core *replica.Replica) *Clocks {
	transport.Handle(
		core.Calls().Table(),
		callClock,
		func(context.Context, string, transport.Nothing) (clockResponse, error) {
			return clockResponse{UnixMilli: cfg.Clock().UnixMilli()}, nil
		},
	)

	return &Clocks{cfg: cfg, core: core, opened: time.Now()}
}

// Doubt returns why this node must not sign, or "". Every province rejects signed times beyond the
// policy's skew, so a clock that is off by half of it would soon make the province's heads stale.
func (c *Clocks) Doubt(v *registry.View) string {
	if v.National == nil {
		return ""
	}

	behind, known := c.peerClock()
	if !known || behind.Abs() <= limitOf(v) {
		return ""
	}

	word := "behind"
	if behind < 0 {
		word = "ahead of"
	}

	return fmt.Sprintf("this node's clock is %s %s the median of the other provinces'; it signs nothing",
		behind.Abs().Round(time.Second), word)
}

func (c *Clocks) peerClock() (behind time.Duration, known bool) {
	if c.cfg.PeerClock == nil {
		return 0, false
	}

	return c.cfg.PeerClock()
}

// limitOf returns how far two agreeing clocks may differ: half of the skew allowed between provinces.
func limitOf(v *registry.View) time.Duration {
	skew := national.DefaultPolicy().Skew
	if v.National != nil {
		skew = v.National.Policy.Skew
	}

	return time.Duration(skew) * time.Second / 2
}

// Check returns nil if this node, the leader, may write its time to the log. If another member has
// the right clock, Check makes it the leader and the error wraps state.ErrNoLeader. If the right
// clock is unknown, the error is a refusal.
func (c *Clocks) Check(ctx context.Context) error {
	v := c.core.Source().View()
	begun := time.Now()
	q, winner := c.vote(v)
	if winner != c.cfg.NodeID {
		c.readClocks(ctx, begun)
		q, winner = c.vote(v)
	}

	switch {
	case q.known && q.behind < -q.limit:
		return trust.Refuse(
			trust.NotReady,
			"the clocks of this cluster are %s ahead of the median of the other provinces'; a write made now could not be published before that time",
			q.behind.Abs().Round(time.Second),
		)
	case winner == c.cfg.NodeID && !q.known && c.awaitsPeers(v):
		return fmt.Errorf("%w yet: after a long idle period this node first compares its clock with other provinces'",
			state.ErrNoLeader)
	case winner == c.cfg.NodeID:
		return nil
	case winner != "":
		c.resign(ctx, winner, q.ahead[winner])
		return fmt.Errorf("%w: the former leader's clock is %s off that of %s, with which most agree",
			state.ErrNoLeader, q.ahead[winner].Abs().Round(time.Second), winner)
	case 2*len(q.ahead) <= q.voters:
		return fmt.Errorf("%w: %d of %d nodes have reported their time", state.ErrNoLeader, len(q.ahead), q.voters)
	}

	return trust.Refuse(
		trust.NotReady,
		"the clocks of this cluster differ by more than %s, and neither a majority of them nor the other provinces say which is right: %s",
		q.limit,
		q.text(),
	)
}

// checkStamp rejects a command if the clock has jumped since the command got its time, because
// Check covers only the current time. The error makes the write start over.
func (c *Clocks) checkStamp(body any) error {
	stamped := state.TimeOf(body)
	if stamped == 0 {
		return nil
	}

	if ago := time.Duration(c.cfg.Now()-stamped) * time.Second; ago.Abs() > limitOf(c.core.Source().View()) {
		return fmt.Errorf("%w: the leader's clock jumped by %s during the write", state.ErrNoLeader, ago)
	}

	return nil
}

// vote returns the current ballot and its winner.
func (c *Clocks) vote(v *registry.View) (q clockComparison, winner string) {
	voters := c.core.Voters()
	q = clockComparison{
		self:   c.cfg.NodeID,
		voters: len(voters),
		limit:  limitOf(v),
		ahead:  c.samples.offsets(c.cfg.NodeID, voters, c.cfg.Clock()),
	}
	q.behind, q.known = c.peerClock()
	return q, q.winner()
}

// awaitsPeers reports whether the registry was idle for long and the time of other provinces may
// still arrive.
func (c *Clocks) awaitsPeers(v *registry.View) bool {
	if c.cfg.PeerClock == nil ||
		v.LatestCommandTime == 0 ||
		v.OtherProvinceCount() < enoughPeers ||
		c.cfg.Now() < v.LatestCommandTime+trust.Time(maxIdle/time.Second) {
		return false
	}

	return time.Since(c.opened) < peerWait
}

// readClocks polls the clocks of the other members, unless a poll has started after since.
func (c *Clocks) readClocks(ctx context.Context, since time.Time) {
	c.asking.Lock()
	defer c.asking.Unlock()

	if c.asked.After(since) {
		return
	}

	c.asked = time.Now()
	c.poll(ctx)
}

// poll samples the clocks of all other members. It evaluates each response at once, so a dead
// member delays no result.
func (c *Clocks) poll(ctx context.Context) {
	transport.Poll(
		ctx,
		replica.Without(replica.IDs(c.core.Servers()), c.cfg.NodeID),
		func(ctx context.Context, id string) (clockResponse, error) {
			// read first, so that a jump during the call invalidates the sample
			sent := time.Now()
			own := c.cfg.Clock()
			r, err := transport.Ask[clockResponse](ctx, c.core.Calls(), id, callClock, transport.Nothing{})
			if err == nil {
				c.samples.record(id, time.UnixMilli(r.UnixMilli), own, sent, time.Now())
				c.judge()
			}

			return r, err
		},
	)
}

// resign transfers leadership to a member whose clock is right.
func (c *Clocks) resign(ctx context.Context, to string, ahead time.Duration) {
	if !c.resigning.TryLock() {
		return
	}

	defer c.resigning.Unlock()

	c.cfg.Logger.Error("this node's clock is wrong: it transfers leadership",
		"to", to, "their_clock_ahead", ahead.Round(time.Second))
	if err := c.core.Transfer(ctx, to); err != nil {
		c.cfg.Logger.Warn("leadership was not transferred", "to", to, "error", err)
	}
}

// stateInFuture reports whether the registry's latest time is further ahead than any correct leader
// could have written, and whether this clock is good enough to reset it. A whole cluster whose
// clocks are behind sees the same, and a reset would let it accept expired credentials. So the
// other provinces first get peerWait to contradict this clock. Only the leader's loop may call it.
func (c *Clocks) stateInFuture(ctx context.Context, v *registry.View) (future, mayReset bool) {
	if v.LatestCommandTime <= c.cfg.Now()+2*trust.Time(limitOf(v)/time.Second) {
		c.futureSince = time.Time{}
		return false, false
	}

	if c.futureSince.IsZero() {
		c.futureSince = time.Now()
	}

	if c.cfg.PeerClock != nil && v.OtherProvinceCount() >= enoughPeers && time.Since(c.futureSince) < peerWait {
		return true, false
	}

	return true, c.Doubt(v) == "" && c.Check(ctx) == nil
}
