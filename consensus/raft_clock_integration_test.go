//go:build integration

package consensus

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A leader signs nothing while its clock differs from the other provinces' by more than half of
// skew (60 s), and reports it. It still accepts batches that authorities signed.
func TestClockInDoubtSignsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var behind atomic.Int64
		var known atomic.Bool
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.PeerClockOffset = func() (time.Duration, bool) { return time.Duration(behind.Load()), known.Load() }
		})

		c.publishInitialLists()
		m := c.leader()
		headSequence := func() uint64 {
			if h := m.View().Provinces[local].Head; h != nil {
				return h.Sequence
			}

			return 0
		}

		for _, test := range []struct {
			behind      time.Duration
			known       bool
			wantSigning bool
		}{
			{wantSigning: true},
			{behind: time.Hour, wantSigning: true},
			{behind: 30 * time.Second, known: true, wantSigning: true},
			{behind: -30 * time.Second, known: true, wantSigning: true},
			{behind: 31 * time.Second, known: true, wantSigning: false},
			{behind: -31 * time.Second, known: true, wantSigning: false},
			{known: true, wantSigning: true},
		} {
			behind.Store(int64(test.behind))
			known.Store(test.known)
			time.Sleep(5 * time.Second)
			before := headSequence()
			time.Sleep(2 * time.Minute)
			if got := headSequence() > before; got != test.wantSigning {
				t.Errorf("clock off by %s (known %v): heads were signed: %v, want %v",
					test.behind, test.known, got, test.wantSigning)
			}

			if problem := m.Health().ClockProblem; (problem == "") != test.wantSigning {
				t.Errorf("clock off by %s (known %v): Health().ClockProblem = %q", test.behind, test.known, problem)
			}

			_, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{
				consensustest.Revocation("o" + test.behind.String() + "x"),
			})
			if test.wantSigning && err != nil {
				t.Errorf("clock off by %s: AppendEvents() = %v, want nil", test.behind, err)
			}

			if !test.wantSigning && refusalCode(err) != trust.NotReady {
				t.Fatalf("clock off by %s: AppendEvents() = %v, want %s", test.behind, err, trust.NotReady)
			}

			if !test.wantSigning && !strings.Contains(err.Error(), "will not sign anything") {
				t.Errorf("AppendEvents() = %v, want why", err)
			}
		}

		behind.Store(int64(time.Hour))
		known.Store(true)
		_, err := m.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a")))
		if err != nil {
			t.Errorf("AppendBatch() of what an authority signed = %v", err)
		}
	})
}

// A leader with a wrong clock steps down before it logs a time, whether the clock was wrong at the
// election or jumped later. No other node doubts its own clock.
func TestLeaderWithAWrongClock(t *testing.T) {
	for _, offset := range []time.Duration{10 * time.Minute, 8 * time.Hour, -time.Hour} {
		t.Run(offset.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clocks := nodeClocks{}
				c := startCluster(t, 3, clocks.configure)
				c.publishInitialLists()
				c.revokeHandleInBatch("before", 1)
				oldLeader := c.leader()
				clocks[oldLeader.cfg.NodeID].jump(offset)
				follower := c.follower() // its clock must be right, because a node rejects future times
				batch := c.world.Provinces[local].SignBatch(2, consensustest.Revocation("after the jump"))
				_, err := follower.AppendBatch(t.Context(), batch)
				if err != nil {
					t.Fatal(err)
				}

				if next := c.leader(); next == oldLeader {
					t.Errorf("%s still leads with a clock that is %s off", oldLeader.cfg.NodeID, offset)
				}

				time.Sleep(time.Minute)
				for _, m := range c.nodes {
					newest := m.View().LatestCommandTime
					if newest > trust.TimeOf(time.Now()) || newest < trust.TimeOf(time.Now().Add(-time.Minute)) {
						t.Errorf("%s holds %s as the latest time, now is %s",
							m.cfg.NodeID, newest, trust.TimeOf(time.Now()))
					}
				}
			})
		})
	}
}
