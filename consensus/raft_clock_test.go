package consensus

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// nodeClocks gives each node of a cluster a clock of its own.
type nodeClocks map[string]*jumpingClock

func (c nodeClocks) configure(cfg *Config) {
	if c[cfg.NodeID] == nil {
		c[cfg.NodeID] = new(jumpingClock)
	}

	cfg.Clock = c[cfg.NodeID].now
}

// If all clocks differ, nothing is written until they agree or the other provinces decide.
func TestNobodyKnowsTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasPeerOffset atomic.Bool
		clocks := nodeClocks{}
		c := startCluster(t, 3, func(cfg *Config) {
			clocks.configure(cfg)
			clock := clocks[cfg.NodeID]
			cfg.PeerClockOffset = func() (time.Duration, bool) {
				return -time.Duration(clock.ahead.Load()), hasPeerOffset.Load()
			}
		})

		c.publishInitialLists()
		c.revokeHandleInBatch("before", 1)
		leaderNode := c.leader()
		ahead := time.Hour
		for _, m := range c.nodes {
			if m != leaderNode {
				clocks[m.cfg.NodeID].jump(ahead)
				ahead *= 2
			}
		}

		time.Sleep(2 * leader.ClockReadingLifetime)
		batch := c.world.Provinces[local].SignBatch(2, consensustest.Revocation("x"))
		_, err := leaderNode.AppendBatch(t.Context(), batch)
		if refusalCode(err) != trust.NotReady || !strings.Contains(err.Error(), "this cluster's clocks differ") {
			t.Errorf("AppendBatch with three clocks of three times = %v, want a refusal that says so", err)
		}

		hasPeerOffset.Store(true)
		if _, err := leaderNode.AppendBatch(t.Context(), batch); err != nil {
			t.Errorf("AppendBatch once the other provinces have told the time = %v", err)
		}
	})
}

// A future time in the state is reset once the clocks are right.
func TestFutureTimeIsReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock) // all nodes have the same: nobody contradicts it
		c := startCluster(t, 3, clock.configure)
		c.publishInitialLists()
		clock.jump(8 * time.Hour)
		c.revokeHandleInBatch("in a time to come", 1)
		clock.jump(-8 * time.Hour)
		time.Sleep(2 * time.Minute)
		for _, m := range c.nodes {
			if newest := m.View().LatestCommandTime; newest > trust.TimeOf(time.Now()) {
				t.Errorf("%s holds %s as the latest time, now is %s", m.cfg.NodeID, newest, trust.TimeOf(time.Now()))
			}
		}
	})
}

// Two nodes have the same clock error one after the other, for example from a wrong time zone. The
// old reading of the first clock must not confirm the second.
func TestTwoWrongClocksInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clocks := nodeClocks{}
		c := startCluster(t, 3, clocks.configure)
		c.publishInitialLists()
		m := c.leader()
		var other *node
		for _, n := range c.nodes {
			if n != m {
				other = n
			}
		}

		clocks[other.cfg.NodeID].jump(8 * time.Hour)
		time.Sleep(leader.ClockReadingLifetime)
		c.revokeHandleInBatch("while a follower is wrong", 1)
		clocks[other.cfg.NodeID].jump(-8 * time.Hour)
		clocks[m.cfg.NodeID].jump(8 * time.Hour)
		c.revokeHandleInBatch("while the leader is wrong", 2)
		if newest := c.leader().View().LatestCommandTime; newest > now() {
			t.Errorf("the latest time is %s, now is %s", newest, now())
		}
	})
}

// A command whose time differs from the leader's clock, as after a correction of that clock, is not
// committed. It fails with the retryable ErrNoLeader.
func TestCommandWithAWrongTimeIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		synctest.Wait()
		before := m.View()
		for _, offset := range []trust.Time{-3600, 120} {
			_, err := m.leader.Proposer.Commit(t.Context(), &state.ResetTime{Now: now() + offset})
			if !errors.Is(err, ErrNoLeader) {
				t.Errorf("a command with a time %d s off = %v, want %v", offset, err, ErrNoLeader)
			}
		}

		after := m.View()
		if after.AppliedIndex != before.AppliedIndex {
			t.Errorf("AppliedIndex = %v, want %v", after.AppliedIndex, before.AppliedIndex)
		}

		if after.LatestCommandTime != before.LatestCommandTime {
			t.Errorf("LatestCommandTime = %v, want %v", after.LatestCommandTime, before.LatestCommandTime)
		}
	})
}

// After all clocks were ahead, a new epoch keeps every batch and dates leaves and heads in the
// present again.
func TestNewEpochDropsFutureTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 3, clock.configure)
		c.publishInitialLists()
		accepted := logState(c.leader(), local)
		clock.jump(8 * time.Hour)
		c.revokeHandleInBatch("while ahead", 1)
		time.Sleep(5 * time.Second)
		clock.jump(-8 * time.Hour)
		time.Sleep(2 * time.Minute)
		c.startEpoch(local, accepted)
		c.publishFirstListOfEpoch(2)
		c.revokeHandleInBatch("afterwards", 2)
		time.Sleep(5 * time.Second)
		h := c.leader().View().Provinces[local].Head
		if h.Epoch != 2 {
			t.Errorf("epoch of the head = %d, want 2", h.Epoch)
		}

		if h.Log.Size != 2 {
			t.Errorf("log size of the head = %d, want 2", h.Log.Size)
		}

		if h.Issued > now() {
			t.Errorf("the head was issued at %s, want %s or earlier", h.Issued, now())
		}
	})
}

// A follower doubts its wrong clock within a second, also after a restart and during a network
// partition. The other nodes never doubt theirs.
func TestFollowerWithAWrongClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clocks := nodeClocks{}
		c := startCluster(t, 3, clocks.configure)
		c.publishInitialLists()
		m := c.follower()
		assertClockInDoubtOnlyOn := func(when string, wait time.Duration, wrong *node) {
			t.Helper()
			time.Sleep(wait)
			for _, n := range c.nodes {
				if want := n == wrong; n.ClockInDoubt() != want || (n.Health().ClockProblem != "") != want {
					t.Errorf("%s: %s has ClockInDoubt() = %v (%q), want %v",
						when, n.id, n.ClockInDoubt(), n.Health().ClockProblem, want)
				}
			}
		}

		clocks[m.id].jump(8 * time.Hour)
		assertClockInDoubtOnlyOn("after the jump", time.Second, m)
		c.stop(m)
		c.start(m)
		assertClockInDoubtOnlyOn("after a restart", time.Second, m)
		c.disconnect(m)
		assertClockInDoubtOnlyOn("in a network partition", time.Minute, m)
		c.reconnect(m)
		clocks[m.id].jump(-8 * time.Hour)
		assertClockInDoubtOnlyOn("after the correction", 5*time.Second, nil)
	})
}

// A cluster whose clocks are all behind keeps its newest time, which makes its verdicts
// indeterminate. The other provinces' time arrives late.
func TestClusterBehindKeepsItsNewestTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		var peerOffset atomic.Int64
		c := startCluster(t, 3, func(cfg *Config) {
			clock.configure(cfg)
			cfg.PeerClockOffset = func() (time.Duration, bool) { return time.Duration(peerOffset.Load()), true }
		})

		c.publishInitialLists()
		c.world.Admit("510000")
		c.world.NextNational(nil)
		if err := c.leader().AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		before := c.leader().View().LatestCommandTime
		clock.jump(-8 * time.Hour)
		c.stop(c.leader()) // a new leader looks at the time at once
		time.Sleep(10 * time.Second)
		peerOffset.Store(int64(8 * time.Hour))
		time.Sleep(time.Minute)
		if newest := c.leader().View().LatestCommandTime; newest < before {
			t.Errorf("the newest time is %s, want still %s", newest, before)
		}

		peerOffset.Store(0) // the other provinces confirm the clock after all
		time.Sleep(time.Minute)
		if newest := c.leader().View().LatestCommandTime; newest >= before {
			t.Errorf("the newest time is %s, want a reset", newest)
		}
	})
}
