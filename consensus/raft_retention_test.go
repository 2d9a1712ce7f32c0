//go:build integration

package consensus

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// slowSnapshotTransport is a transport on which a snapshot needs 10 s.
type slowSnapshotTransport struct{ *raft.InmemTransport }

func (s slowSnapshotTransport) InstallSnapshot(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.InstallSnapshotRequest,
	r *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	time.Sleep(10 * time.Second)
	return s.InmemTransport.InstallSnapshot(id, to, q, r, data)
}

func (m *node) raftLogBytes() (n int) {
	for index, last, _ := replica.LogBounds(m.logs); index <= last; index++ {
		var l raft.Log
		_ = m.logs.GetLog(index, &l) // a missing entry has no bytes
		n += len(l.Data)
	}

	return n
}

// While a slow snapshot is in transit, the Raft log grows to several times its limit. One snapshot
// is enough for the follower, and the log shrinks again afterwards.
func TestSnapshotUnderLoad(t *testing.T) {
	const limit = 8 << 10
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.MaxLogBytes = limit
			cfg.Transport = slowSnapshotTransport{cfg.Transport.(*raft.InmemTransport)}
		})

		c.publishInitialLists()
		time.Sleep(time.Minute) // the lists exceed the limit, so a follower may need a snapshot already
		c.waitForReplication()

		// until its pin has expired, the leader would keep the entries that the next snapshot is to
		// replace
		time.Sleep(2 * time.Minute)
		c.waitForReplication()
		behind := c.follower()
		largest := 0
		snapshotsBefore, _ := behind.replica.Snapshots().Stats()
		c.disconnect(behind)
		for number := uint64(1); number <= 200; number++ {
			if number == 30 {
				c.reconnect(behind)
			}

			c.revokeHandleInBatch(fmt.Sprint(number), number)
			time.Sleep(200 * time.Millisecond)
			if number > 180 {
				time.Sleep(4 * time.Second) // the pin expires although entries continue
			}

			largest = max(largest, c.leader().raftLogBytes())
		}

		n, _ := behind.replica.Snapshots().Stats()
		if n-snapshotsBefore != 1 {
			t.Errorf("number of installed snapshots = %d, want 1", n-snapshotsBefore)
		}

		if got := behind.View().Provinces[local].Log.Size; got != 200 {
			t.Errorf("log size on the follower = %d, want 200", got)
		}

		if largest < 2*limit {
			t.Errorf("peak bytes in the leader's Raft log = %v, want at least %v", largest, 2*limit)
		}

		for _, m := range c.nodes {
			if n := m.raftLogBytes(); n > limit || n < limit/2 {
				t.Errorf("the log of %s has %d bytes, want nearly %d", m.id, n, limit)
			}
		}

		c.assertStatesEqual()
	})
}
