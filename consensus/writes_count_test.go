package consensus

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

func countThreeLeavesPerCall(t *testing.T) {
	before := state.MaxLeavesPerCount
	state.MaxLeavesPerCount = 3
	t.Cleanup(func() { state.MaxLeavesPerCount = before })
}

// Before a new trust list takes effect, the leader rechecks (counts) which leaves are valid under
// it, here three per request. Until then, publishing returns ErrCountInProgress and the old list
// stays in force. It finally succeeds despite a restart of the leader, new revocations and a
// replayed old list.
func TestLongCountOfLocalLog(t *testing.T) {
	countThreeLeavesPerCall(t)
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[local]
		old := p.NextList(nil)
		consensustest.Must(c.leader().PublishTrustListWithIndex(t.Context(), old.Raw))

		number := uint64(0)
		revoke := func() {
			number++
			batch := p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number)))
			consensustest.Must(c.leader().AppendBatch(t.Context(), batch))
		}

		for range 10 {
			revoke()
		}

		next := p.NextList(nil)
		assertCountInProgress := func() {
			t.Helper()
			if err := c.follower().PublishTrustList(t.Context(), next.Raw); !errors.Is(err, ErrCountInProgress) {
				t.Fatalf("PublishTrustList() = %v, want %v", err, ErrCountInProgress)
			}

			if got := c.leader().View().Provinces[local].List.Number; got != old.Number {
				t.Fatalf("list %d is in force during the count, want %d", got, old.Number)
			}
		}

		assertCountInProgress()
		oldLeader := c.leader()
		c.stop(oldLeader)
		c.start(oldLeader)

		// Until then, a new leader verifies a request twice, and the count would end a request earlier.
		c.waitFor("the leader to catch up", func() bool { return c.leader().leader.Proposer.IsReady() })

		for range 4 {
			revoke()
			assertCountInProgress()
			if err := c.leader().PublishTrustList(t.Context(), p.Lists[0].Raw); refusalCode(err) != trust.Rollback {
				t.Fatalf("PublishTrustList(an old list) = %v, want %s", err, trust.Rollback)
			}
		}

		consensustest.Must(c.follower().PublishTrustListWithIndex(t.Context(), next.Raw))
		c.assertStatesEqual()
	})
}

// A new foreign trust list makes the leader recheck (count) which of ten leaves are valid under it,
// here three per round. One call of AcceptUpdate runs all rounds and succeeds.
func TestLongCountOfForeignLog(t *testing.T) {
	countThreeLeavesPerCall(t)
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		for number := range uint64(10) {
			p.Append(now(), p.SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number))))
		}

		for i := range trust.Time(2) {
			l := p.NextList(nil)
			p.NextHead(now()+i, nil)
			if err := c.follower().AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
				t.Fatal(err)
			}
		}

		c.assertStatesEqual()
	})
}
