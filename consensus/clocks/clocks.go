// Package clocks decides whose clock a cluster may put into its log. One clock that is wrong costs its own node and nobody else.
package clocks

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/calls"
	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/replica"
	"github.com/hutong-project/hutong/consensus/settings"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

const (
	callClock = "clock"

	// silence is how long the registry may have stood still before a leader wants to hear the other provinces' time, too: all machines of
	// a province may start with one wrong clock, such as one that runs in local time.
	maxIdle = 5 * time.Minute
	// enoughPeers is how many other provinces there have to be for that.
	enoughPeers = 2
	// hearPeers is how long a leader waits for that.
	peerWait = 15 * time.Second
)

type clockResponse struct {
	_         struct{} `cbor:",toarray"`
	UnixMilli int64
}

// Clocks know what the clocks of the members and of the other provinces show. They may be used by many goroutines.
type Clocks struct {
	cfg     settings.Config
	node    *replica.Node
	source  *reading.Source
	link    calls.Link
	opened  time.Time
	samples samples

	asking    sync.Mutex // held while the members are asked
	asked     time.Time  // when that began last
	resigning sync.Mutex // held while leadership is handed over
}

// New returns the Clocks of a node that has just started, and registers its call.
func New(cfg settings.Config, core *replica.Replica) *Clocks {
	calls.Handle(core.Calls().Table(), callClock, func(context.Context, string, calls.Nothing) (clockResponse, error) {
		return clockResponse{UnixMilli: cfg.Clock().UnixMilli()}, nil
	})
	return &Clocks{cfg: cfg, node: core.Node(), source: core.Source(), link: core.Calls(), opened: time.Now()}
}

// Doubt returns why this node must not sign; empty when it may. Signed times beyond skew are refused everywhere:
// a clock that is off by half of it is wrong, and soon costs the province its freshness.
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
	return fmt.Sprintf("this node's clock is %s %s the median of the other provinces'; it signs nothing", behind.Abs().Round(time.Second), word)
}

func (c *Clocks) peerClock() (behind time.Duration, known bool) {
	if c.cfg.PeerClock == nil {
		return 0, false
	}
	return c.cfg.PeerClock()
}

// limitOf returns how far two clocks may differ that agree: half of the skew that is allowed between provinces.
func limitOf(v *registry.View) time.Duration {
	skew := national.DefaultPolicy().Skew
	if v.National != nil {
		skew = v.National.Policy.Skew
	}
	return time.Duration(skew) * time.Second / 2
}

// Check returns nil when this node, which must be the leader, may put its time into the log. Where another member's clock is
// the right one, that member is made the leader, and the error wraps state.ErrNoLeader. Where nobody knows whose is right, it is a refusal.
func (c *Clocks) Check(ctx context.Context) error {
	v := c.source.View()
	begun := time.Now()
	q, winner := c.vote(v)
	if winner != c.cfg.NodeID {
		c.readClocks(ctx, begun)
		q, winner = c.vote(v)
	}
	switch {
	case q.known && q.behind < -q.limit:
		return trust.Refuse(trust.NotReady, "the clocks of this cluster are %s ahead of the median of the other provinces'; what they wrote now could not be published before that time",
			q.behind.Abs().Round(time.Second))
	case winner == c.cfg.NodeID && !q.known && c.awaitsPeers(v):
		return fmt.Errorf("%w yet: after a long silence this node first compares its clock with other provinces'", state.ErrNoLeader)
	case winner == c.cfg.NodeID:
		return nil
	case winner != "":
		c.resign(ctx, winner, q.ahead[winner])
		return fmt.Errorf("%w: the clock of this node, which led, is %s off that of %s, with which most agree", state.ErrNoLeader, q.ahead[winner].Abs().Round(time.Second), winner)
	case 2*len(q.ahead) <= q.voters:
		return fmt.Errorf("%w: %d of %d nodes have told their time", state.ErrNoLeader, len(q.ahead), q.voters)
	}
	return trust.Refuse(trust.NotReady, "the clocks of this cluster differ by more than %s, and neither a majority of them nor the other provinces say which is right: %s", q.limit, q.text())
}

// CheckStamp refuses a command that took its time from a clock which has been put forward or back since: Check has looked at the clock as
// it is now. Such a write is made anew.
func (c *Clocks) CheckStamp(body any) error {
	stamped := state.TimeOf(body)
	if stamped == 0 {
		return nil
	}
	if ago := time.Duration(c.cfg.Now()-stamped) * time.Second; ago.Abs() > limitOf(c.source.View()) {
		return fmt.Errorf("%w: the clock of this node, which led, was moved by %s meanwhile", state.ErrNoLeader, ago)
	}
	return nil
}

// question returns the question whose clock may be used, and its answer.
func (c *Clocks) vote(v *registry.View) (q ballot, winner string) {
	voters := c.node.Voters()
	q = ballot{self: c.cfg.NodeID, voters: len(voters), limit: limitOf(v), ahead: c.samples.offsets(c.cfg.NodeID, voters, c.cfg.Clock())}
	q.behind, q.known = c.peerClock()
	return q, q.winner()
}

// afterSilence reports whether this node leads a registry that stood still for long, and the other provinces' time may still be heard.
func (c *Clocks) awaitsPeers(v *registry.View) bool {
	if c.cfg.PeerClock == nil || v.Newest == 0 || v.OtherProvinces() < enoughPeers || c.cfg.Now() < v.Newest+trust.Time(maxIdle/time.Second) {
		return false
	}
	return time.Since(c.opened) < peerWait
}

// readClocks asks all other members for their time, unless somebody has begun to do so since.
func (c *Clocks) readClocks(ctx context.Context, since time.Time) {
	c.asking.Lock()
	defer c.asking.Unlock()
	if c.asked.After(since) {
		return
	}
	c.asked = time.Now()
	calls.Poll(ctx, settings.Without(settings.IDs(c.node.Servers()), c.cfg.NodeID), func(ctx context.Context, id string) (clockResponse, error) {
		sent := time.Now()
		r, err := calls.Ask[clockResponse](ctx, c.link, id, callClock, calls.Nothing{})
		if err == nil {
			c.samples.record(id, time.UnixMilli(r.UnixMilli), c.cfg.Clock(), sent, time.Now())
		}
		return r, err
	})
}

// resign hands leadership to a member whose clock is right.
func (c *Clocks) resign(ctx context.Context, to string, ahead time.Duration) {
	if !c.resigning.TryLock() {
		return
	}
	defer c.resigning.Unlock()
	c.cfg.Logger.Error("this node's clock is wrong: it hands leadership over", "to", to, "their clock is ahead by", ahead.Round(time.Second))
	if err := c.node.Transfer(ctx, to); err != nil {
		c.cfg.Logger.Warn("leadership was not handed over", "to", to, "error", err)
	}
}

// Overtaken reports whether the registry holds a time that the clocks of the cluster have not reached, and this node may put it right: no leader of
// today's would put it there.
func (c *Clocks) StateInFuture(ctx context.Context, v *registry.View) bool {
	return v.Newest > c.cfg.Now()+2*trust.Time(limitOf(v)/time.Second) && c.Check(ctx) == nil
}
