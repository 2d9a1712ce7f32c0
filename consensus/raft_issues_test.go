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
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
)

// hashicorp/raft#697: a follower installs a snapshot forever if its uncommitted tail covers the
// snapshot's index. A log of few large entries makes that possible.
func TestRaft697DivergentTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) { cfg.MaxLogBytes = 8 << 10 })
		c.publishInitialLists()
		c.waitForReplication()
		old := c.leader()
		c.disconnect(old)
		before, _ := old.logs.LastIndex()
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		for range 2 * replica.MaxWritesInFlight { // twice the limit
			go old.leader.Proposer.Propose(ctx, &state.PrepareHead{Now: now()})
		}

		time.Sleep(500 * time.Millisecond)
		cancel()
		tail, _ := old.logs.LastIndex()
		if n := tail - before; n < replica.MaxWritesInFlight/2 || n > replica.MaxWritesInFlight*3/2 {
			t.Fatalf("the tail of the deposed leader has %d entries, want about %d", n, replica.MaxWritesInFlight)
		}

		p := c.world.Provinces[local]
		next := c.leader()
		for number := uint64(1); ; number++ {
			_, err := next.AppendBatch(t.Context(), p.SignBatch(number, consensustest.Revocation(fmt.Sprint(number))))
			if err != nil {
				t.Fatal(err)
			}

			if first, _ := next.logs.FirstIndex(); first > before+1 {
				break // the entries that the old leader is missing were truncated
			}
		}

		c.reconnect(old)
		c.assertStatesEqual()
		if n, _ := old.replica.Snapshots().Stats(); n != 1 {
			t.Errorf("the deposed leader installed %d snapshots, want 1", n)
		}

		if got := next.replica.Raft().LastIndex(); got >= tail {
			t.Errorf("LastIndex() of the new leader = %d, want less than the old leader's %d", got, tail)
		}

		if err := old.logs.GetLog(before+1, new(raft.Log)); err == nil {
			t.Error("the deposed leader kept an entry that was never committed")
		}

		if _, err := next.leader.Proposer.Propose(t.Context(), &state.PrepareHead{Now: now()}); err != nil {
			t.Log(err) // a refusal is an entry too
		}

		c.assertStatesEqual()
		if n, _ := old.replica.Snapshots().Stats(); n != 1 {
			t.Errorf("snapshots after an additional entry = %d, want 1", n)
		}

		c.stop(old)
		c.start(old)
		c.assertStatesEqual()
	})
}

// A fastPathTransport is a transport in memory that, like Raft's TCP transport, accepts a handler for
// heartbeats.
type fastPathTransport struct {
	*raft.InmemTransport
	handler func(raft.RPC) // nil: heartbeats queue for the main loop
}

func (f *fastPathTransport) SetHeartbeatHandler(handler func(raft.RPC)) { f.handler = handler }

// hashicorp/raft#695: a paused leader wakes up to its successor's heartbeat while a write is under
// way. If the heartbeat changes the term beside the main loop, the write gets the index and term of
// an entry of the successor, and replaces an acknowledged revocation. The test delivers such a
// heartbeat if Raft has registered a handler for it with the transport. Only the acknowledged
// revocation may survive.
func TestRaft695HeartbeatDuringAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var path fastPathTransport
		c := startCluster(t, 3, func(cfg *Config) {
			if cfg.NodeID == "n1" { // its lease outlasts the election of a successor, as if its process were paused
				path.InmemTransport = cfg.Transport.(*raft.InmemTransport)
				cfg.Transport = &path
				cfg.HeartbeatTimeout = 30 * time.Second
				cfg.Exit = func(int) {}
			}
		})

		c.publishInitialLists()
		paused := c.nodes[0]
		if err := c.leader().Cluster().TransferLeader(t.Context(), paused.id); err != nil {
			t.Fatal(err)
		}

		c.waitFor("n1 to lead", func() bool { return paused.leader.Proposer.IsReady() })
		c.waitForPublication()
		c.waitForReplication()
		c.disconnect(paused)
		c.revokeHandleInBatch("acknowledged", 1)
		successor := c.leader()
		if !paused.replica.IsLeader() {
			t.Fatal("the old leader has stepped down by itself: the situation is not the one of the issue")
		}

		if path.handler != nil {
			from := raft.RPCHeader{
				ProtocolVersion: raft.ProtocolVersionMax,
				ID:              []byte(successor.id),
				Addr:            []byte(successor.address()),
			}
			path.handler(raft.RPC{
				Command:  &raft.AppendEntriesRequest{RPCHeader: from, Term: successor.replica.Raft().CurrentTerm()},
				RespChan: make(chan raft.RPCResponse, 1),
			})
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		write := &state.AppendBatches{
			Now:     now(),
			Batches: [][]byte{c.world.Provinces[local].SignBatch(1, consensustest.Revocation("under way"))},
		}
		if _, err := paused.leader.Proposer.Propose(ctx, write); err == nil {
			t.Fatal("Propose() at a deposed leader = nil, want an error")
		}

		index := paused.replica.Raft().LastIndex()
		var theirs, ours raft.Log
		if err := errors.Join(paused.logs.GetLog(index, &ours), successor.logs.GetLog(index, &theirs)); err != nil {
			t.Fatal(err)
		}

		if ours.Term == theirs.Term {
			t.Fatalf("two different entries %d have the term %d, so Raft takes one for the other", index, ours.Term)
		}

		c.reconnect(paused)
		c.assertStatesEqual()
		assertEventCount(t, paused, local, consensustest.Revocation("acknowledged"), 1)
		assertEventCount(t, paused, local, consensustest.Revocation("under way"), 0)
	})
}

// hangingLogStore is a Raft log whose writes block.
type hangingLogStore struct {
	replica.LogStore
	hang    *atomic.Bool
	release chan struct{}
}

func (l hangingLogStore) StoreLogs(e []*raft.Log) error {
	if l.hang.Load() {
		<-l.release
		return errors.New("the disk hung")
	}

	return l.LogStore.StoreLogs(e)
}

// hashicorp/raft#503, #666: a leader with a hung disk keeps sending heartbeats, so no election
// starts. The canary detects it. The process exits with code 76 without acknowledging unstored
// writes, and the others continue.
func TestRaft503HungLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := newDiskFaults()
		var hang [3]atomic.Bool
		release := make(chan struct{})
		defer func() {
			close(release)
			time.Sleep(10 * time.Second) // Raft completes its futures before the shutdown
		}()

		n := 0
		c := startCluster(t, 3, func(cfg *Config) {
			faults.configure(cfg)
			cfg.LogStore = hangingLogStore{cfg.LogStore, &hang[n%3], release}
			n++
		})

		c.publishInitialLists()
		m := c.leader()
		for i := range c.nodes {
			hang[i].Store(c.nodes[i] == m)
		}

		faults.mu.Lock()
		faults.hung[m.id] = release
		faults.mu.Unlock()
		signed := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		if receipt, err := m.AppendBatch(ctx, signed); err == nil {
			t.Errorf("AppendBatch() on a hung disk = %+v, want an error", receipt)
		}

		cancel()
		if faults.exitCode(m.id) == 0 {
			if _, _, self := m.Leader(); !self {
				t.Error("the leader lost its place by itself: the situation is not the one of the issue")
			}
		}

		c.waitFor("the process to exit", func() bool { return faults.exitCode(m.id) != 0 })
		if got := faults.exitCode(m.id); got != ExitDiskHung {
			t.Errorf("exit code %d, want %d", got, ExitDiskHung)
		}

		c.disconnect(m) // as its process is gone
		if _, err := c.leader().AppendBatch(t.Context(), signed); err != nil {
			t.Errorf("AppendBatch() on the others = %v", err)
		}
	})
}
