//go:build integration

package consensus

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// healed heals the network and ends the workload. It checks that all nodes have the same bytes and
// members, that no acknowledged write is lost, and that no heads conflict.
func (l *workload) healed() {
	c := l.w.c
	c.t.Helper()
	l.w.heal()
	before := l.acked.Load()
	c.eventually("writes after healing", func() bool { return l.acked.Load() > before+3 })
	l.end()
	c.published()
	c.checkEqual()
	if c.checkHeads() < 5 {
		c.t.Errorf("%d heads were signed: too few to show anything", len(c.heads))
	}

	acked := l.acked.Load()
	want := ""
	for _, m := range c.nodes {
		if m.Registry == nil {
			continue
		}

		if got := sizeOf(m.Registry); got < acked || got > acked+1 {
			c.t.Errorf("%s has %d batches, want the %d that were acknowledged, and perhaps one more", m.id, got, acked)
		}

		checkEventsOf(c.t, m.id, m.Registry, own, acked)
		got := fmt.Sprint(m.replica.Raft().GetConfiguration().Configuration().Servers)
		if want == "" {
			want = got
		}

		if got != want {
			c.t.Errorf("members as %s knows them: %s, want %s as on the others", m.id, got, want)
		}
	}
}

// TestOneWayPartitions: links fail one way, some at a time, while all nodes write and read.
func TestOneWayPartitions(t *testing.T) {
	seeds := uint64(3)
	if tier.Long {
		seeds = 60
	}

	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			w := startNetwork(t, 3, func(cfg *Config) {
				cfg.SnapshotThreshold = 64
				cfg.SnapshotInterval = time.Second
				cfg.TrailingLogs = 2 * replica.MaxWritesInFlight
			})

			w.c.begin()
			l := w.work()
			for range 8 {
				for range 1 + rng.IntN(3) {
					from := rng.IntN(3)
					w.block(w.c.nodes[from], w.c.nodes[(from+1+rng.IntN(2))%3])
				}

				time.Sleep(time.Duration(rng.IntN(4000)) * time.Millisecond)
				if rng.IntN(2) == 0 {
					w.heal()
					time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
				}
			}

			l.healed()
		})
	}
}

// A partitioned leader with a long lease keeps leading for seconds while the others elect a
// successor and write, like a paused process. No node may return a stale read.
func TestMinorityLeaderGivesNoStaleRead(t *testing.T) {
	for _, way := range []string{"both ways", "it is not heard", "it does not hear"} {
		synctest.Test(t, func(t *testing.T) {
			w := startNetwork(t, 3, func(cfg *Config) {
				if cfg.NodeID == "n1" {
					cfg.HeartbeatTimeout = 5 * time.Second // its lease is half of that, theirs half a second
				}
			})

			w.c.begin()
			l := w.work()
			both := 0
			for range 4 {
				time.Sleep(2 * time.Second)
				old := w.c.nodes[0]
				w.c.eventually("n1 to lead", func() bool {
					_, _, self := old.Leader()
					if !self {
						_ = w.c.leader().Cluster().TransferLeader(t.Context(), old.id) // again, where it was too early
					}

					return self
				})

				for _, o := range w.c.nodes[1:] {
					if way != "it does not hear" {
						w.block(old, o)
					}

					if way != "it is not heard" {
						w.block(o, old)
					}
				}

				for range 80 {
					time.Sleep(100 * time.Millisecond)
					if _, _, self := old.Leader(); self && w.c.nodeLeading(old) != nil {
						both++
					}
				}

				w.heal()
			}

			if way == "both ways" && both == 0 { // one that hears steps down at once
				t.Errorf("%s: there were never two leaders: the test shows nothing", way)
			}

			l.healed()
		})
	}
}

// Nodes join, are promoted and leave while links are down. A partitioned leader has an uncommitted
// change.
func TestMembersChangeInPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startNetwork(t, 3, nil)
		c := w.c
		c.begin()
		l := w.work()
		time.Sleep(time.Second)

		// While one node is down, another joins and is promoted, and the first is removed.
		away := c.follower()
		w.isolate(away)
		n4 := l.joins("n4", 1, away)
		c.change("Promote(n4)", away, func(ctx context.Context, leader *node) bool {
			return leader.Cluster().Promote(ctx, "n4", false) == nil
		})

		w.block(c.leading(away), n4)
		time.Sleep(3 * time.Second)
		w.heal()
		w.isolate(away)
		c.change("Remove(the one that is away)", away, func(ctx context.Context, leader *node) bool {
			err := leader.Cluster().Remove(ctx, away.id, false)
			_, there := leader.member(t, away.id) // an unknown outcome, and then nobody to remove
			return err == nil || !there
		})

		// It comes back and must not disturb anybody.
		w.heal()
		term := c.leading(away).replica.Raft().CurrentTerm()
		time.Sleep(10 * time.Second)
		if now := c.leading(away).replica.Raft().CurrentTerm(); now != term {
			t.Errorf("the term went from %d to %d when a removed node came back", term, now)
		}

		w.drop(away)

		// A leader is cut off with a change of its own; the others make another one.
		old := c.leader()
		other := c.follower()
		w.isolate(old)
		own := old.replica.Raft().DemoteVoter(raft.ServerID(other.id), 0, 0)
		n5 := l.joins("n5", 2, old)
		w.heal()
		if err := own.Error(); err == nil {
			t.Error("a leader that was cut off changed the members")
		}

		c.eventually("n5 to be a member for all", func() bool {
			_, ok := old.member(t, "n5")
			return ok && n5.View().AppliedIndex > 0
		})

		l.healed()
		if s, ok := old.member(t, other.id); !ok || !s.Voter {
			t.Errorf("%s = %+v, want a vote: nobody agreed to take it", other.id, s)
		}
	})
}

// joins lets a node join, while another one is cut off, and starts it.
func (l *workload) joins(id string, b byte, without *node) *node {
	w := l.w
	c := l.w.c
	c.t.Helper()
	m, joins := c.newcomer(id)
	c.change("AddJoinToken", without, func(ctx context.Context, leader *node) bool {
		return leader.Cluster().AddJoinToken(ctx, trust.Digest{b}, now().Add(time.Hour)) == nil
	})

	c.change("Join("+id+")", without, func(ctx context.Context, leader *node) bool {
		return leader.Cluster().Join(ctx, trust.Digest{b}, joins) == nil
	})

	c.joining(m)
	w.block(m, without)
	w.block(without, m)
	w.add(m)
	l.read(m)
	c.eventually(id+" to catch up", func() bool { return sizeOf(m.Registry) >= l.acked.Load() && l.acked.Load() > 0 })
	return m
}

// change runs do on the leader among the nodes other than m, and retries after an unknown outcome.
func (c *cluster) change(what string, m *node, do func(ctx context.Context, leader *node) bool) {
	c.t.Helper()
	c.eventually(what, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		return do(ctx, c.leading(m))
	})
}

// leading waits for a leader among the nodes other than m.
func (c *cluster) leading(m *node) (leader *node) {
	c.t.Helper()
	c.eventually("a leader", func() bool {
		leader = c.nodeLeading(m)
		return leader != nil
	})

	return leader
}

// nodeLeading returns the leader among the nodes other than m that run, or nil.
func (c *cluster) nodeLeading(m *node) *node {
	for _, o := range c.nodes {
		if o == m || o.Registry == nil {
			continue
		}

		if _, _, self := o.Leader(); self {
			return o
		}
	}

	return nil
}
