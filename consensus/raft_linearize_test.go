package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// After Linearize every node shows all writes that any node acknowledged before.
func TestLinearizeSeesWhatWasAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[local]
		for number := uint64(1); number <= 30; number++ {
			writer := c.nodes[number%3]
			reader := c.nodes[(number+1)%3]
			_, err := writer.AppendBatch(t.Context(), p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number))))
			if err != nil {
				t.Fatal(err)
			}

			if err := reader.Linearize(t.Context()); err != nil {
				t.Fatalf("Linearize() on %s = %v", reader.id, err)
			}

			if got := reader.View().Provinces[local].Log.Size; got < number {
				t.Fatalf("%s shows %d batches after Linearize(), %d were acknowledged", reader.id, got, number)
			}

			if number == 15 { // a new leader knows what the old one acknowledged
				if err := c.leader().replica.Raft().LeadershipTransfer().Error(); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// A partitioned leader gives no linearizable read, even before it notices that it was deposed.
func TestLinearizeOnADeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		old := c.leader()
		p := c.world.Provinces[local]
		if err := old.Linearize(t.Context()); err != nil {
			t.Fatal(err)
		}

		synctest.Wait()
		c.disconnect(old)
		for _, wait := range []time.Duration{0, 5 * time.Second} {
			time.Sleep(wait)
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			if err := old.Linearize(ctx); !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrBusy) {
				t.Errorf("Linearize() on a node cut off for %s = %v, want an error", wait, err)
			}

			cancel()
		}

		if _, err := c.leader().AppendBatch(t.Context(), p.SignBatch(1, consensustest.Revocation("a"))); err != nil {
			t.Fatal(err)
		}

		c.reconnect(old)
		c.waitFor("a way to the new leader", func() bool { return old.Linearize(t.Context()) == nil })
		if got := old.View().Provinces[local].Log.Size; got != 1 {
			t.Errorf("the node that came back shows %d batches after Linearize(), want 1", got)
		}
	})
}

// delayedResponseTransport delays each response until the gate opens, if there is one.
type delayedResponseTransport struct {
	*raft.InmemTransport
	gate *atomic.Pointer[chan struct{}]
}

func (l delayedResponseTransport) AppendEntries(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	err := l.InmemTransport.AppendEntries(id, to, q, r)
	if gate := l.gate.Load(); gate != nil {
		<-*gate
	}

	return err
}

// While gate is set, the transport delays Raft's responses. The leader is disconnected, starts a
// linearizable read, and only then receives them, as after a pause. They do not prove that it still
// leads, so the read fails.
func TestLinearizeCountsNoEarlierResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate atomic.Pointer[chan struct{}]
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.Transport = delayedResponseTransport{cfg.Transport.(*raft.InmemTransport), &gate}
		})

		c.publishInitialLists()
		old := c.leader()
		if err := old.Linearize(t.Context()); err != nil {
			t.Fatal(err)
		}

		gate.Store(new(make(chan struct{})))
		time.Sleep(old.cfg.RaftConfig().HeartbeatTimeout / 5) // the longest pause between two heartbeats
		synctest.Wait()
		c.disconnect(old)
		result := make(chan error, 1)
		go func() { result <- old.Linearize(t.Context()) }()
		synctest.Wait()
		close(*gate.Swap(nil))
		if err := <-result; !errors.Is(err, ErrNoLeader) {
			t.Errorf("Linearize() = %v although no voter has heard from the node since, want ErrNoLeader", err)
		}

		c.reconnect(old)
	})
}

// Entries that Raft writes for itself are never applied, and nobody waits for them.
func TestLinearizeWaitsForNoEmptyEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		m := c.leader() // of an empty registry: nothing but Raft's own entries
		for range 3 {
			if err := m.replica.Raft().Barrier(time.Second).Error(); err != nil {
				t.Fatal(err)
			}
		}

		for _, o := range c.nodes {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if err := o.Linearize(ctx); err != nil {
				t.Errorf("Linearize() on %s = %v", o.id, err)
			}

			cancel()
		}
	})
}

func TestWaitApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		batch := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
		receipt, err := c.leader().AppendBatch(t.Context(), batch)
		if err != nil {
			t.Fatal(err)
		}

		f := c.follower()
		if err := f.WaitApplied(t.Context(), receipt.RaftIndex); err != nil {
			t.Fatal(err)
		}

		if got := f.View().Provinces[local].Log.Size; got != 1 {
			t.Errorf("after WaitApplied(%d) the follower shows %d batches, want 1", receipt.RaftIndex, got)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		if err := f.WaitApplied(ctx, receipt.RaftIndex+1_000_000); !errors.Is(err, ErrBusy) {
			t.Errorf("WaitApplied(an index that is far) = %v, want ErrBusy", err)
		}
	})
}
