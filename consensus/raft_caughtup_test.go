package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// A restarted node reports CaughtUp only after it has applied the entries that it missed.
func TestCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		for _, m := range c.nodes {
			c.eventually(m.id+" to have caught up", m.HasCaughtUp)
		}

		m := c.follower()
		c.stop(m)
		receipt, err := c.leader().
			AppendBatch(t.Context(), c.world.Provinces[own].SignBatch(1, consensustest.Revocation("1")))
		if err != nil {
			t.Fatal(err)
		}

		c.start(m)
		c.disconnect(m)
		time.Sleep(time.Minute)
		if m.HasCaughtUp() {
			t.Errorf("CaughtUp() = true without a leader, with %d applied", m.View().AppliedIndex)
		}

		c.join(m)
		c.eventually("it to have caught up", m.HasCaughtUp)
		if got := m.View().AppliedIndex; got < receipt.RaftIndex {
			t.Errorf("CaughtUp() = true with %d applied, want at least %d", got, receipt.RaftIndex)
		}
	})
}
