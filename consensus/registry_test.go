package consensus

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	local   = consensustest.LocalProvince
	foreign = consensustest.ForeignProvince
)

// One node: lists are published, a batch is recorded, its event is found and a head pins it all. An
// idle node then signs a head every 30 seconds.
func TestSingleNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		event := consensustest.Revocation("a")
		receipt, err := m.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, event))
		if err != nil {
			t.Fatal(err)
		}

		tx := m.ReadTx()
		defer tx.Close()

		entries, err := tx.Events(local, anyAuthority, statuslog.KindCredential, event.Subject)
		if err != nil {
			t.Fatalf("Events() = %v, want nil", err)
		}

		if len(entries) != 1 {
			t.Fatalf("number of events = %d, want 1", len(entries))
		}

		if entries[0].Status != statuslog.StatusRevoked {
			t.Errorf("status of the event = %v, want %v", entries[0].Status, statuslog.StatusRevoked)
		}

		if entries[0].Recorded != receipt.RecordedAt {
			t.Errorf("recording time of the event = %v, want %v", entries[0].Recorded, receipt.RecordedAt)
		}

		c.waitFor("a head over the batch", func() bool {
			h := m.View().Provinces[local].Head
			return h != nil && h.Log.Size == 1
		})

		h := m.View().Provinces[local].Head
		if h.TrustList.Digest != c.world.Provinces[local].Lists[0].Digest {
			t.Errorf("the head pins list %s, want %s", h.TrustList.Digest, c.world.Provinces[local].Lists[0].Digest)
		}

		entry, _ := c.world.National().Province(local)
		if err := h.CheckSigned(entry); err != nil {
			t.Errorf("CheckSigned(head) = %v, want no error", err)
		}

		sequence := h.Sequence
		time.Sleep(5 * time.Minute)
		if got := m.View().Provinces[local].Head.Sequence - sequence; got < 9 || got > 11 {
			t.Errorf("heads in 5 quiet minutes = %d, want 10", got)
		}
	})
}

// Writes through a follower are forwarded to the leader and are then visible on the follower.
func TestWritesThroughAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		follower := c.follower()
		event := consensustest.Revocation("a")
		signed := c.world.Provinces[local].SignBatch(1, event)
		receipt, err := follower.AppendBatch(t.Context(), signed)
		if err != nil {
			t.Fatal(err)
		}

		if got := follower.View().AppliedIndex; got < receipt.RaftIndex {
			t.Errorf("applied on the follower = %d, want at least %d, its own write", got, receipt.RaftIndex)
		}

		operatorReceipt, err := follower.AppendEvents(
			t.Context(),
			consensustest.Labour,
			[]statuslog.Event{consensustest.Revocation("b")},
		)
		if err != nil {
			t.Fatalf("AppendEvents() = %v, want nil", err)
		}

		if operatorReceipt.Number != 1 {
			t.Errorf("AppendEvents().Number = %d, want 1", operatorReceipt.Number)
		}

		if operatorReceipt.Position != 1 {
			t.Errorf("AppendEvents().Position = %d, want 1", operatorReceipt.Position)
		}

		again, err := c.leader().AppendBatch(t.Context(), signed)
		if err != nil {
			t.Fatalf("repeated batch: AppendBatch() = %v, want nil", err)
		}

		if again.Position != receipt.Position {
			t.Errorf("repeated batch: Position = %v, want %v", again.Position, receipt.Position)
		}

		if again.RecordedAt != receipt.RecordedAt {
			t.Errorf("repeated batch: RecordedAt = %v, want %v", again.RecordedAt, receipt.RecordedAt)
		}

		if again.Number != 1 {
			t.Errorf("repeated batch: Number = %d, want 1", again.Number)
		}

		c.assertStatesEqual()
	})
}

// A partitioned leader can neither write nor sign. Its successor continues, and no two signed heads
// conflict.
func TestFailoverKeepsHeadsConsistent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		for _, m := range c.nodes {
			c.recordHeads(m)
		}

		c.publishInitialLists()
		number := uint64(0)
		for round := range 6 {
			old := c.leader()
			for range 3 {
				number++
				event := consensustest.Revocation(fmt.Sprint("s", number))
				_, err := c.follower().AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(number, event))
				if err != nil {
					t.Fatal(err)
				}
			}

			if round%2 == 0 {
				time.Sleep(time.Duration(round*37) * time.Millisecond)
			}

			c.disconnect(old)
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			_, err := old.AppendBatch(ctx, c.world.Provinces[local].SignBatch(number+1, consensustest.Revocation("x")))
			cancel()
			if !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrNoLeader) {
				t.Errorf("AppendBatch() on a cut-off leader = %v, want ErrUnknownOutcome or ErrNoLeader", err)
			}

			next := c.leader()
			number++
			batch := c.world.Provinces[local].SignBatch(number, consensustest.Revocation(fmt.Sprint("s", number)))
			_, err = next.AppendBatch(t.Context(), batch)
			if err != nil {
				t.Fatal(err)
			}

			before := next.View().Provinces[local].Head.Sequence
			time.Sleep(time.Minute)
			if got := next.View().Provinces[local].Head.Sequence; got <= before {
				t.Errorf("head after a failover = %d, want above %d", got, before)
			}

			c.reconnect(old)
			c.waitForReplication()
		}

		if n := c.assertHeadsConsistent(); n < 20 {
			t.Errorf("%d heads were signed, want at least 20 for the comparison to mean something", n)
		}

		c.assertStatesEqual()
	})
}

// Without a majority, a write fails with ErrNoLeader within five seconds, and reads still work.
func TestNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		follower := c.follower()
		for _, m := range c.nodes {
			if m != follower {
				c.stop(m)
			}
		}

		time.Sleep(10 * time.Second)
		start := time.Now()
		batch := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
		_, err := follower.AppendBatch(t.Context(), batch)
		if !errors.Is(err, ErrNoLeader) {
			t.Errorf("AppendBatch() = %v, want ErrNoLeader", err)
		}

		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("AppendBatch() took %s without a leader, want at most 5 s", took)
		}

		tx := follower.ReadTx()
		defer tx.Close()

		subject := consensustest.Revocation("a").Subject
		if _, err := tx.Events(local, anyAuthority, statuslog.KindCredential, subject); err != nil {
			t.Errorf("Events() without a leader = %v, want an answer", err)
		}
	})
}

// Nodes keep their state across rolling and simultaneous restarts.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.SnapshotThreshold = 20
			cfg.SnapshotInterval = time.Second
			cfg.TrailingLogs = 5
		})

		c.publishInitialLists()
		for number := range uint64(60) {
			if number%20 == 10 {
				m := c.nodes[number/20]
				c.stop(m)
				c.start(m)
			}

			if number == 45 {
				for _, m := range c.nodes {
					c.stop(m)
				}

				for _, m := range c.nodes {
					c.start(m)
				}
			}

			batch := c.world.Provinces[local].SignBatch(number+1, consensustest.Revocation(fmt.Sprint(number)))
			_, err := c.leader().AppendBatch(t.Context(), batch)
			if err != nil {
				t.Fatalf("batch %d: %v", number+1, err)
			}
		}

		c.assertStatesEqual()
		for _, m := range c.nodes {
			if got := m.View().Provinces[local].Log.Size; got != 60 {
				t.Errorf("log size on %s = %d, want 60", m.id, got)
			}
		}
	})
}

// A node that catches up by snapshot equals one that replayed the log. Its open read transactions
// stay valid.
func TestSnapshotEqualsReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.SnapshotThreshold = 10
			cfg.SnapshotInterval = time.Second
			cfg.TrailingLogs = 2
		})

		c.publishInitialLists()
		m := c.follower()
		c.waitForReplication()
		c.disconnect(m)
		oldTx := m.ReadTx()
		for number := range uint64(40) {
			c.revokeHandleInBatch(fmt.Sprint(number), number+1)
			time.Sleep(200 * time.Millisecond)
		}

		c.reconnect(m)
		c.assertStatesEqual()
		if m.replica.Store().RestoreCount() == 0 {
			t.Errorf("the node was not brought up by a snapshot: the test shows nothing")
		}

		n, err := oldTx.Events(local, anyAuthority, statuslog.KindCredential, consensustest.Revocation("3").Subject)
		if err != nil || len(n) != 0 {
			t.Errorf("Events() of a read transaction from before = %v, %v, want none", n, err)
		}

		oldTx.Close()
		tx := m.ReadTx()
		defer tx.Close()

		n, err = tx.Events(local, anyAuthority, statuslog.KindCredential, consensustest.Revocation("3").Subject)
		if err != nil || len(n) != 1 {
			t.Errorf("Events() after the restore = %v, %v, want one", n, err)
		}
	})
}

// copyLogs returns an independent copy of a Raft log, with its term and vote.
func copyLogs(from *raft.InmemStore) *raft.InmemStore {
	to := raft.NewInmemStore()
	first, _ := from.FirstIndex()
	last, _ := from.LastIndex()
	for index := first; index <= last && first > 0; index++ {
		var l raft.Log
		if err := from.GetLog(index, &l); err != nil {
			panic(err) // the index is within its bounds
		}

		to.StoreLog(&l)
	}

	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		if v, err := from.GetUint64([]byte(key)); err == nil && v != 0 {
			to.SetUint64([]byte(key), v)
		}
	}

	if v, err := from.Get([]byte("LastVoteCand")); err == nil {
		to.Set([]byte("LastVoteCand"), v)
	}

	return to
}
