package consensus

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// However long a member was absent, the leader sends it entries with the next heartbeats. Raft
// alone would sleep for up to 10 s.
func TestReturningMemberGetsEntriesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		absent := c.follower()
		for number := uint64(1); number <= 4; number++ {
			c.disconnect(absent)
			c.revokeHandleInBatch(fmt.Sprint(number), number)
			absence := time.Duration(30+3*number) * time.Second // ends at different points of that sleep
			time.Sleep(absence)
			c.reconnect(absent)
			time.Sleep(2 * absent.cfg.HeartbeatTimeout)
			if got := absent.View().Provinces[local].Log.Size; got != number {
				t.Errorf("two heartbeat timeouts after an absence of %s, the log has %d leaves, want %d",
					absence, got, number)
			}

			c.waitForReplication()
		}
	})
}

// The first contact with an absent member triggers a heartbeat at once. The second does not,
// because the member is no longer absent.
func TestMemberHearsFromTheLeaderAtOnceAfterAShortAbsence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		leader := c.leader().replica
		absent := c.follower()
		failed := make(chan raft.Observation, 1)
		leader.Raft().RegisterObserver(raft.NewObserver(failed, false, func(o *raft.Observation) bool {
			_, ok := o.Data.(raft.FailedHeartbeatObservation)
			return ok
		}))

		c.disconnect(absent)
		<-failed
		time.Sleep(10 * time.Millisecond) // Raft's pause after the first failure
		c.reconnect(absent)
		for _, want := range []bool{true, false} {
			time.Sleep(time.Microsecond)
			leader.RecordContact(absent.id)
			synctest.Wait()
			if got := absent.replica.Raft().LastContact().Equal(time.Now()); got != want {
				t.Errorf("RecordContact() made the leader contact the member: %v, want %v", got, want)
			}
		}
	})
}

// The heartbeats that RecordContact triggers on a partitioned leader do not reach a majority. That
// must neither block the handshake nor stop the node.
func TestMeetingAMemberWhileLosingLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		leader := c.leader()
		member := c.follower()
		c.disconnect(leader)
		time.Sleep(leader.cfg.HeartbeatTimeout / 4) // heartbeats have failed, but the lease still holds
		start := time.Now()
		leader.replica.RecordContact(member.id)
		if !leader.replica.IsLeader() {
			t.Error("RecordContact() returned only after the node had lost leadership")
		}

		if !time.Now().Equal(start) {
			t.Errorf("RecordContact() blocked for %s, want it to return at once", time.Since(start))
		}

		time.Sleep(2 * leader.cfg.HeartbeatTimeout)
		if err := leader.replica.Supervisor().Failure(); err != nil {
			t.Errorf("the node stopped: %v", err)
		}
	})
}

func TestTransfersToAnAbsentMemberDoNotStopWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		leader := c.leader()
		absent := c.follower()
		c.disconnect(absent)
		c.revokeHandleInBatch("before", 1)
		time.Sleep(time.Minute)
		for range 4 {
			if err := leader.replica.TransferLeadership(t.Context(), absent.id); err == nil {
				t.Fatal("TransferLeadership() to an absent member succeeded")
			}
		}

		c.waitFor("the leader to accept writes", func() bool { return leader.replica.Barrier(t.Context()) == nil })
		c.revokeHandleInBatch("after", 2)
	})
}
