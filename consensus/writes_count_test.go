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

// During a long count the leader is lost, revocations arrive, and somebody replays an old list.
func TestLongCountOfLocalLog(t *testing.T) {
	countThreeLeavesPerCall(t)
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		p := c.world.Provinces[own]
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
		wantCounting := func() {
			t.Helper()
			if err := c.follower().PublishTrustList(t.Context(), next.Raw); !errors.Is(err, ErrCountInProgress) {
				t.Fatalf("PublishTrustList() = %v, want %v", err, ErrCountInProgress)
			}

			if got := c.leader().View().Provinces[own].List.Number; got != old.Number {
				t.Fatalf("list %d is in force during the count, want %d", got, old.Number)
			}
		}

		wantCounting()
		lost := c.leader()
		c.stop(lost)
		c.start(lost)

		// Until then, a new leader verifies a request twice, and the count would end a request earlier.
		c.eventually("the leader to catch up", func() bool { return c.leader().leader.Proposer.IsReady() })

		for range 4 {
			revoke()
			wantCounting()
			if err := c.leader().PublishTrustList(t.Context(), p.Lists[0].Raw); codeOf(err) != trust.Rollback {
				t.Fatalf("PublishTrustList(an old list) = %v, want %s", err, trust.Rollback)
			}
		}

		consensustest.Must(c.follower().PublishTrustListWithIndex(t.Context(), next.Raw))
		c.checkEqual()
	})
}

func TestLongCountOfForeignLog(t *testing.T) {
	countThreeLeavesPerCall(t)
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		p := c.world.Provinces[foreign]
		for number := range uint64(10) {
			p.Append(now(), p.SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number))))
		}

		for i := range trust.Time(2) {
			l := p.NextList(nil)
			p.NextHead(now()+i, nil)
			if err := c.follower().AcceptUpdate(t.Context(), update(p, l, 0)); err != nil {
				t.Fatal(err)
			}
		}

		c.checkEqual()
	})
}
