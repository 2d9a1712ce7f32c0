package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// revokeHandleWithKey has the operator sign a credential's revocation under an idempotency key.
func (m *node) revokeHandleWithKey(t *testing.T, handle, key string) (Receipt, error) {
	t.Helper()
	return m.AppendEventsOnce(t.Context(), consensustest.Labour, key, immediateRevocation(handle))
}

// immediateRevocation is a revocation that takes effect when it is signed.
func immediateRevocation(handle string) []statuslog.Event {
	e := consensustest.Revocation(handle)
	e.Effective = 0
	return []statuslog.Event{e}
}

// assertSameReceipt fails the test unless a receipt is the one that was given before, apart from
// the index.
func assertSameReceipt(t *testing.T, what string, got Receipt, err error, want Receipt) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: AppendEventsOnce(repeated) = %v, want the receipt %+v", what, err, want)
	}

	if got.RaftIndex < want.RaftIndex {
		t.Errorf("%s: index %d, want at least %d", what, got.RaftIndex, want.RaftIndex)
	}

	got.RaftIndex = want.RaftIndex
	if got != want {
		t.Errorf("%s: AppendEventsOnce(repeated) = %+v, want %+v", what, got, want)
	}
}

// eventsAboutHandle returns a node's entries for the credential with the given handle.
func (m *node) eventsAboutHandle(t *testing.T, handle string) []statuslog.Entry {
	t.Helper()
	tx := m.ReadTx()
	defer tx.Close()

	entries, err := tx.Events(local, anyAuthority, statuslog.KindCredential, consensustest.Revocation(handle).Subject)
	if err != nil {
		t.Fatal(err)
	}

	return entries
}

// A repeated request takes effect once and has one receipt, through any node. Other events under
// its key are rejected. A rejected request does not consume its key.
func TestAppendOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		follower := c.follower()
		first, err := follower.revokeHandleWithKey(t, "a", "key 1 is no key")
		if refusalCode(err) != trust.Malformed {
			t.Errorf("AppendEventsOnce(a key with blanks) = %+v, %v, want %s", first, err, trust.Malformed)
		}

		_, err = follower.revokeHandleWithKey(t, "a", strings.Repeat("k", 65))
		if refusalCode(err) != trust.Malformed {
			t.Errorf("AppendEventsOnce(a key of 65 bytes) = %v, want %s", err, trust.Malformed)
		}

		_, err = follower.AppendEventsOnce(t.Context(), consensustest.Labour, "empty", nil)
		if refusalCode(err) != trust.Malformed {
			t.Errorf("AppendEventsOnce(no events) = %v, want %s", err, trust.Malformed)
		}

		key := strings.Repeat("k", 64)
		first, err = follower.revokeHandleWithKey(t, "a", key)
		if err != nil {
			t.Fatalf("AppendEventsOnce() = %v, want nil", err)
		}

		if first.FirstEvent != 0 {
			t.Fatalf("FirstEvent = %d, want 0", first.FirstEvent)
		}

		if first.EventCount != 1 {
			t.Fatalf("EventCount = %d, want 1", first.EventCount)
		}

		if first.Number != 1 {
			t.Fatalf("Number = %d, want 1", first.Number)
		}

		if e := follower.eventsAboutHandle(t, "a"); len(e) != 1 || e[0].Effective != e[0].Recorded {
			t.Errorf("events = %+v, want one that takes effect when it was signed", e)
		}

		for _, m := range c.nodes {
			time.Sleep(3 * time.Second)
			again, err := m.revokeHandleWithKey(t, "a", key)
			assertSameReceipt(t, m.id, again, err, first)
			if got, err := m.revokeHandleWithKey(t, "b", key); refusalCode(err) != trust.KeyReused {
				t.Errorf("AppendEventsOnce(other events) on %s = %+v, %v, want %s", m.id, got, err, trust.KeyReused)
			}
		}

		late := immediateRevocation("b")
		late[0].Effective = now() + 3600
		_, err = follower.AppendEventsOnce(t.Context(), consensustest.Labour, "late", late)
		if refusalCode(err) != trust.FromFuture {
			t.Errorf("AppendEventsOnce(from the future) = %v, want %s", err, trust.FromFuture)
		}

		if second, err := follower.revokeHandleWithKey(t, "b", "late"); err != nil || second.Number != 2 {
			t.Errorf("AppendEventsOnce(the key of what was refused) = %+v, %v, want batch 2", second, err)
		}

		// A leader that did not know of the key when it signed learns it from the state.
		leader := c.leader()
		batch := statuslog.Batch{
			Province:  local,
			Authority: consensustest.Labour,
			Number:    3,
			Time:      now(),
			Operator:  true,
			Events:    []statuslog.Event{consensustest.Revocation("a")},
		}
		command := &state.AppendEvents{
			Now:         now(),
			SignedBatch: consensustest.Must(batch.Sign(leader.cfg.OperatorKey)),
			Parts:       []state.BatchPart{{IdempotencyKey: key, EventCount: 1}},
		}
		reply, err := leader.leader.Proposer.Propose(t.Context(), command)
		if err != nil || reply.Outcome != state.Stale {
			t.Errorf("proposing under a used key = %+v, %v, want a stale outcome", reply, err)
		}

		if got := follower.View().Provinces[local].Log.Size; got != 2 {
			t.Errorf("log size = %d, want 2", got)
		}

		c.assertStatesEqual()
	})
}

// Merged requests get receipts for their own events. A duplicate takes effect once, and a reused
// key with other events is rejected.
func TestMergedRequestsTakeEffectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		receipts := map[string]Receipt{}
		batches := map[uint64]bool{}
		reused := 0
		var mu sync.Mutex
		var group sync.WaitGroup
		for i := range writerCount {
			group.Go(func() {
				name := fmt.Sprint("w", i/2) // each request twice
				events := append(immediateRevocation(name), immediateRevocation(name+" too")...)
				if i == 7 {
					events = immediateRevocation("other") // under the key of another's
				}

				r, err := c.nodes[i%3].AppendEventsOnce(
					t.Context(),
					consensustest.Labour,
					fmt.Sprint("key-", i/2),
					events,
				)
				mu.Lock()
				defer mu.Unlock()

				if refusalCode(err) == trust.KeyReused && i/2 == 3 {
					reused++
					return
				}

				if err != nil {
					t.Errorf("AppendEventsOnce(%d) = %v", i, err)
					return
				}

				if before, ok := receipts[name]; ok {
					before.RaftIndex = 0
					r.RaftIndex = 0
					if before != r {
						t.Errorf("AppendEventsOnce(%d) = %+v, want %+v, as the same request got", i, r, before)
					}
				}

				receipts[name] = r
				batches[r.Position] = true
			})
		}

		group.Wait()
		if reused != 1 {
			t.Errorf("%d of two requests with one key were refused, want 1", reused)
		}

		for name, r := range receipts {
			if name == "w3" && len(c.nodes[0].eventsAboutHandle(t, "other")) == 1 {
				continue // the other request was first
			}

			for i, subject := range []string{name, name + " too"} {
				e := c.nodes[0].eventsAboutHandle(t, subject)
				if len(e) != 1 ||
					e[0].Ref != (statuslog.EventRef{Position: r.Position, Index: r.FirstEvent + uint32(i)}) {
					t.Errorf("events of %s = %+v, want one at %d/%d", subject, e, r.Position, r.FirstEvent+uint32(i))
				}
			}

			if r.EventCount != 2 {
				t.Errorf("count of %s = %d, want 2", name, r.EventCount)
			}
		}

		if len(batches) > writerCount/4 {
			t.Errorf("number of batches in the receipts = %d, want at most %d", len(batches), writerCount/4)
		}

		if uint64(len(batches)) != c.nodes[0].View().Provinces[local].Log.Size {
			t.Errorf("the receipts name %d batches, but the log has %d",
				len(batches), c.nodes[0].View().Provinces[local].Log.Size)
		}

		c.assertStatesEqual()
	})
}

// A lossyLink delivers requests, but drops a number of responses.
type lossyLink struct {
	transport.Link
	responsesToDrop *int
}

func (l *lossyLink) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	answer, err := l.Link.Call(ctx, to, kind, request)
	if *l.responsesToDrop > 0 && err == nil {
		*l.responsesToDrop--
		return nil, errors.New("the answer was lost")
	}

	return answer, err
}

// After a lost response the node retries only if there is a key, and the events take effect once.
func TestOnceAfterALostResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responsesToDrop := 0
		c := startCluster(t, 3, func(cfg *Config) { cfg.Link = &lossyLink{cfg.Link, &responsesToDrop} })
		c.publishInitialLists()
		follower := c.follower()
		c.waitForReplication()
		responsesToDrop = 2
		r, err := follower.revokeHandleWithKey(t, "a", "lost")
		if err != nil || responsesToDrop != 0 {
			t.Fatalf("AppendEventsOnce() = %+v, %v with %d answers still to lose, want a receipt after two",
				r, err, responsesToDrop)
		}

		if n := len(follower.eventsAboutHandle(t, "a")); n != 1 {
			t.Errorf("%d events, want 1", n)
		}

		responsesToDrop = 1
		const noKey = ""
		if _, err := follower.revokeHandleWithKey(t, "b", noKey); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("AppendEventsOnce(no key) = %v, want ErrUnknownOutcome", err)
		}
	})
}

// A request with an unknown outcome is retried on the next leader and takes effect once, whether or
// not the first entry survived.
func TestOnceAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		for round := range 6 {
			name := fmt.Sprint("round ", round)
			key := fmt.Sprint("round-", round)
			old := c.leader()
			c.waitForReplication()
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			var group sync.WaitGroup
			if round%2 == 0 {
				c.disconnect(old) // before: the entry cannot be agreed
			}

			group.Go(func() {
				_, err := old.AppendEventsOnce(ctx, consensustest.Labour, key, immediateRevocation(name))
				if round%2 == 0 && err == nil {
					t.Errorf("AppendEventsOnce() on a leader that is cut off = nil, want an error")
				}
			})

			group.Wait()
			cancel()
			c.disconnect(old)
			next := c.leader()
			first, err := next.revokeHandleWithKey(t, name, key)
			if err != nil {
				t.Fatal(err)
			}

			c.reconnect(old)
			c.waitForReplication()
			again, err := old.revokeHandleWithKey(t, name, key)
			assertSameReceipt(t, name, again, err, first)
			if n := len(old.eventsAboutHandle(t, name)); n != 1 {
				t.Errorf("%s: %d events, want 1", name, n)
			}
		}

		c.assertStatesEqual()
	})
}

// Keys survive restarts, snapshots and a restore.
func TestIdempotencyKeysSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.SnapshotThreshold = 10
			cfg.SnapshotInterval = time.Second
			cfg.TrailingLogs = 2
		})

		c.publishInitialLists()
		lagging := c.follower()
		c.waitForReplication()
		c.disconnect(lagging)
		first, err := c.leader().revokeHandleWithKey(t, "a", "kept")
		if err != nil {
			t.Fatal(err)
		}

		for n := range uint64(30) {
			c.revokeHandleInBatch(fmt.Sprint(n), n+1)
			time.Sleep(200 * time.Millisecond)
		}

		c.reconnect(lagging)
		c.waitForReplication()
		if lagging.replica.Store().RestoreCount() == 0 {
			t.Fatalf("the node was not brought up by a snapshot: the test shows nothing")
		}

		again, err := lagging.revokeHandleWithKey(t, "a", "kept")
		assertSameReceipt(t, "after a snapshot", again, err, first)
		for _, m := range c.nodes {
			c.stop(m)
		}

		for _, m := range c.nodes {
			c.start(m)
		}

		again, err = c.leader().revokeHandleWithKey(t, "a", "kept")
		assertSameReceipt(t, "after a restart of all", again, err, first)
		c.assertStatesEqual()
	})

	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		first, err := m.revokeHandleWithKey(t, "a", "kept")
		if err != nil {
			t.Fatal(err)
		}

		saved := takeBackup(t, m)
		c.stop(m)
		m.logs = raft.NewInmemStore()
		_, err = repair.Restore(c.config(m), bytes.NewReader(saved), repair.RestoreOptions{
			Force:           true,
			NoOtherProvince: true,
		})
		if err != nil {
			t.Fatal(err)
		}

		c.start(m)
		c.waitForRecovery()
		again, err := m.revokeHandleWithKey(t, "a", "kept")
		first.RaftIndex = 0 // the Raft log began again
		assertSameReceipt(t, "after a restore", again, err, first)
		if n := len(m.eventsAboutHandle(t, "a")); n != 1 {
			t.Errorf("%d events after a restore, want 1", n)
		}
	})
}

// The key prefixes of the tables for idempotency keys; see package store.
const (
	keyTable   = 'k'
	queueTable = 'o'
)

// countRows counts what a node keeps in a table.
func (m *node) countRows(t *testing.T, table byte) int {
	t.Helper()
	v, err := m.replica.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	n := 0
	err = v.Scan([]byte{table}, []byte{table + 1}, func(_, _ []byte) error {
		n++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return n
}

// A key expires after a day, at its authority's next write, and can then be reused.
func TestIdempotencyKeysExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		first, err := m.revokeHandleWithKey(t, "a", "old")
		if err != nil {
			t.Fatal(err)
		}

		c.stop(m) // heads of a whole day would take seconds
		time.Sleep(24*time.Hour - time.Minute)
		c.start(m)
		c.leader() // waits for the election
		again, err := m.revokeHandleWithKey(t, "a", "old")
		assertSameReceipt(t, "within a day", again, err, first)
		time.Sleep(2 * time.Minute)
		if got := m.countRows(t, keyTable); got != 1 {
			t.Errorf("%d keys are kept, want 1: only a write forgets", got)
		}

		for i := range 3 {
			if _, err := m.revokeHandleWithKey(t, fmt.Sprint("b", i), fmt.Sprint("new-", i)); err != nil {
				t.Fatal(err)
			}
		}

		keys := m.countRows(t, keyTable)
		queue := m.countRows(t, queueTable)
		if keys != 3 {
			t.Errorf("number of keys = %d, want 3", keys)
		}

		// The queue has a row for each batch, and one for the authority.
		if queue != 4 {
			t.Errorf("number of queue rows = %d, want 4", queue)
		}

		repeated, err := m.revokeHandleWithKey(t, "a", "old")
		if err != nil || repeated.Position == first.Position {
			t.Errorf("AppendEventsOnce(a forgotten key) = %+v, %v, want another receipt than %+v", repeated, err, first)
		}
	})
}

// A batch with a valid operator signature is rejected if a client submits it.
func TestOperatorBatchFromOutside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		b := statuslog.Batch{
			Province:  local,
			Authority: consensustest.Labour,
			Number:    1,
			Time:      now(),
			Operator:  true,
			Events:    []statuslog.Event{consensustest.Revocation("a")},
		}
		signed := consensustest.Must(b.Sign(c.world.Provinces[local].OperatorKey()))
		if r, err := m.AppendBatch(t.Context(), signed); refusalCode(err) != trust.UnknownKey {
			t.Errorf("AppendBatch(signed by the operator) = %+v, %v, want %s", r, err, trust.UnknownKey)
		}

		if got := m.View().Provinces[local].Log.Size; got != 0 {
			t.Errorf("log size = %d, want 0", got)
		}
	})
}
