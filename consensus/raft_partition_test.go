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

// healAndAssertConsistent heals the network and ends the workload. It checks that all nodes have
// the same bytes and members, that no acknowledged write is lost, and that no heads conflict.
func (l *workload) healAndAssertConsistent() {
	c := l.network.cluster
	c.t.Helper()
	l.network.heal()
	before := l.acked.Load()
	c.waitFor("writes after healing", func() bool { return l.acked.Load() > before+3 })
	l.stopAndVerify()
	c.waitForPublication()
	c.assertStatesEqual()
	if c.assertHeadsConsistent() < 5 {
		c.t.Errorf("%d heads were signed: too few to show anything", len(c.heads))
	}

	acked := l.acked.Load()
	want := ""
	for _, m := range c.nodes {
		if m.Registry == nil {
			continue
		}

		if got := localLogSize(m.Registry); got < acked || got > acked+1 {
			c.t.Errorf("%s has %d batches, want the %d that were acknowledged, and perhaps one more", m.id, got, acked)
		}

		assertBatchesReadable(c.t, m.id, m.Registry, local, acked)
		got := fmt.Sprint(m.replica.Raft().GetConfiguration().Configuration().Servers)
		if want == "" {
			want = got
		}

		if got != want {
			c.t.Errorf("members as %s knows them: %s, want %s as on the others", m.id, got, want)
		}
	}
}

// Random links fail in one direction during writes and reads. Once the network heals, all nodes
// have the same state and members, no acknowledged write is lost, and no signed heads conflict.
func TestOneWayPartitions(t *testing.T) {
	seeds := uint64(3)
	if tier.Long {
		seeds = 60
	}

	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			network := startPartitionableCluster(t, 3, func(cfg *Config) {
				cfg.SnapshotThreshold = 64
				cfg.SnapshotInterval = time.Second
				cfg.TrailingLogs = 2 * replica.MaxWritesInFlight
			})

			network.cluster.publishInitialLists()
			load := network.startWorkload()
			for range 8 {
				for range 1 + rng.IntN(3) {
					from := rng.IntN(3)
					network.block(network.cluster.nodes[from], network.cluster.nodes[(from+1+rng.IntN(2))%3])
				}

				time.Sleep(time.Duration(rng.IntN(4000)) * time.Millisecond)
				if rng.IntN(2) == 0 {
					network.heal()
					time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
				}
			}

			load.healAndAssertConsistent()
		})
	}
}

// A partitioned leader with a long lease keeps leading for seconds while the others elect a
// successor and write, like a paused process. No node may return a stale read. The workload reads
// from every node in the background to check that.
func TestMinorityLeaderGivesNoStaleRead(t *testing.T) {
	for _, direction := range []string{"both ways", "it is not heard", "it does not hear"} {
		synctest.Test(t, func(t *testing.T) {
			network := startPartitionableCluster(t, 3, func(cfg *Config) {
				if cfg.NodeID == "n1" {
					cfg.HeartbeatTimeout = 5 * time.Second // its lease is half of that, theirs half a second
				}
			})

			network.cluster.publishInitialLists()
			load := network.startWorkload()
			twoLeaderSamples := 0
			for range 4 {
				time.Sleep(2 * time.Second)
				old := network.cluster.nodes[0]
				network.cluster.waitFor("n1 to lead", func() bool {
					_, _, self := old.Leader()
					if !self {
						_ = network.cluster.leader().Cluster().TransferLeader(t.Context(), old.id) // retried
					}

					return self
				})

				for _, o := range network.cluster.nodes[1:] {
					if direction != "it does not hear" {
						network.block(old, o)
					}

					if direction != "it is not heard" {
						network.block(o, old)
					}
				}

				for range 80 {
					time.Sleep(100 * time.Millisecond)
					if _, _, self := old.Leader(); self && network.cluster.leaderExcept(old) != nil {
						twoLeaderSamples++
					}
				}

				network.heal()
			}

			if direction == "both ways" && twoLeaderSamples == 0 { // one that hears steps down at once
				t.Errorf("%s: there were never two leaders: the test shows nothing", direction)
			}

			load.healAndAssertConsistent()
		})
	}
}

// Nodes join, are promoted and leave while links are down and writes continue. A removed node that
// returns causes no election, and a demotion by a partitioned leader has no effect. In the end all
// nodes agree and no acknowledged write is lost.
func TestMembersChangeInPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := startPartitionableCluster(t, 3, defaultConfig)
		c := network.cluster
		c.publishInitialLists()
		load := network.startWorkload()
		time.Sleep(time.Second)

		// While one node is down, another joins and is promoted, and the first is removed.
		isolated := c.follower()
		network.isolate(isolated)
		n4 := load.joinNodeWithout("n4", tokenID(1), isolated)
		c.retryOnLeaderExcept("Promote(n4)", isolated, func(ctx context.Context, leader *node) bool {
			return leader.Cluster().Promote(ctx, "n4", noForce) == nil
		})

		network.block(c.waitForLeaderExcept(isolated), n4)
		time.Sleep(3 * time.Second)
		network.heal()
		network.isolate(isolated)
		c.retryOnLeaderExcept("Remove(the one that is away)", isolated, func(ctx context.Context, leader *node) bool {
			err := leader.Cluster().Remove(ctx, isolated.id, noForce)
			_, isMember := leader.memberInfo(t, isolated.id) // an unknown outcome, and then nobody to remove
			return err == nil || !isMember
		})

		// It comes back and must not disturb anybody.
		network.heal()
		term := c.waitForLeaderExcept(isolated).replica.Raft().CurrentTerm()
		time.Sleep(10 * time.Second)
		if now := c.waitForLeaderExcept(isolated).replica.Raft().CurrentTerm(); now != term {
			t.Errorf("the term went from %d to %d when a removed node came back", term, now)
		}

		network.removeNode(isolated)

		// A leader is cut off with a change of its own; the others make another one.
		old := c.leader()
		other := c.follower()
		network.isolate(old)
		demotion := old.replica.Raft().DemoteVoter(raft.ServerID(other.id), 0, 0)
		n5 := load.joinNodeWithout("n5", tokenID(2), old)
		network.heal()
		if err := demotion.Error(); err == nil {
			t.Error("a leader that was cut off changed the members")
		}

		c.waitFor("n5 to be a member for all", func() bool {
			_, ok := old.memberInfo(t, "n5")
			return ok && n5.View().AppliedIndex > 0
		})

		load.healAndAssertConsistent()
		if s, ok := old.memberInfo(t, other.id); !ok || !s.Voter {
			t.Errorf("%s = %+v, want a vote: nobody agreed to take it", other.id, s)
		}
	})
}

// joinNodeWithout adds and starts a node while the node without is partitioned from the rest.
func (l *workload) joinNodeWithout(id string, b tokenID, without *node) *node {
	network := l.network
	c := l.network.cluster
	c.t.Helper()
	m, joins := c.newJoiningNode(id)
	c.retryOnLeaderExcept("AddJoinToken", without, func(ctx context.Context, leader *node) bool {
		return leader.Cluster().AddJoinToken(ctx, trust.Digest{b}, now().Add(time.Hour)) == nil
	})

	c.retryOnLeaderExcept("Join("+id+")", without, func(ctx context.Context, leader *node) bool {
		return leader.Cluster().Join(ctx, trust.Digest{b}, joins) == nil
	})

	c.startJoiningNode(m)
	network.block(m, without)
	network.block(without, m)
	network.addNode(m)
	l.startReader(m)
	c.waitFor(id+" to catch up", func() bool {
		return localLogSize(m.Registry) >= l.acked.Load() && l.acked.Load() > 0
	})

	return m
}

// retryOnLeaderExcept runs do on the leader among the nodes other than m, and retries after an
// unknown outcome.
func (c *cluster) retryOnLeaderExcept(what string, m *node, do func(ctx context.Context, leader *node) bool) {
	c.t.Helper()
	c.waitFor(what, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		return do(ctx, c.waitForLeaderExcept(m))
	})
}

// waitForLeaderExcept waits for a leader among the nodes other than m.
func (c *cluster) waitForLeaderExcept(m *node) (leader *node) {
	c.t.Helper()
	c.waitFor("a leader", func() bool {
		leader = c.leaderExcept(m)
		return leader != nil
	})

	return leader
}

// leaderExcept returns the leader among the nodes other than m that run, or nil.
func (c *cluster) leaderExcept(m *node) *node {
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
