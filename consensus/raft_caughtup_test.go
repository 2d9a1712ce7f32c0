package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// A restarted node reports HasCaughtUp only after it has applied the entries that it missed.
func TestCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		for _, m := range c.nodes {
			c.waitFor(m.id+" to have caught up", m.HasCaughtUp)
		}

		m := c.follower()
		c.stop(m)
		batch := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("1"))
		receipt, err := c.leader().AppendBatch(t.Context(), batch)
		if err != nil {
			t.Fatal(err)
		}

		c.start(m)
		c.disconnect(m)
		time.Sleep(time.Minute)
		if m.HasCaughtUp() {
			t.Errorf("HasCaughtUp() = true without a leader, with %d applied", m.View().AppliedIndex)
		}

		c.reconnect(m)
		c.waitFor("it to have caught up", m.HasCaughtUp)
		if got := m.View().AppliedIndex; got < receipt.RaftIndex {
			t.Errorf("HasCaughtUp() = true with %d applied, want at least %d", got, receipt.RaftIndex)
		}
	})
}
