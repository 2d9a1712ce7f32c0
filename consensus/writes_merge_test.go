package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// signWriterBatch returns a writer's batch of one event.
func signWriterBatch(writer int, number uint64) []byte {
	b := statuslog.Batch{
		Province:  local,
		Authority: writerAuthority(writer),
		Number:    number,
		Time:      consensustest.StartTime,
		Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint(writer, " ", number))},
	}
	return consensustest.Must(b.Sign(consensustest.Key(writerKeyName(writer))))
}

// slowLogStore is a Raft log whose writes take a millisecond. In a synctest bubble, time advances
// only when every goroutine is blocked, so all concurrent writers are queued before the first entry
// is committed, however they are scheduled.
type slowLogStore struct{ replica.LogStore }

func (l slowLogStore) StoreLogs(entries []*raft.Log) error {
	time.Sleep(time.Millisecond)
	return l.LogStore.StoreLogs(entries)
}

func withSlowLog(cfg *Config) { cfg.LogStore = slowLogStore{cfg.LogStore} }

// Concurrent batches share entries. Each has its own receipt, a rejected one does not affect the
// others, and a repeated one gets its old receipt.
func TestBatchesAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, withSlowLog)
		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[local]
		if err := m.PublishTrustList(t.Context(), p.NextList(addWriterAuthorities).Raw); err != nil {
			t.Fatal(err)
		}

		c.waitForReplication()
		var mu sync.Mutex
		receipts := map[int]Receipt{}
		sent := map[int][]byte{}
		entries := map[uint64]bool{}
		nodes := c.nodes
		var group sync.WaitGroup
		for i := range writerCount {
			group.Go(func() {
				number := uint64(1)
				if i%8 == 7 {
					number = 2 // the wrong number
				}

				signed := signWriterBatch(i, number)
				receipt, err := nodes[i%3].AppendBatch(t.Context(), signed)
				mu.Lock()
				defer mu.Unlock()

				var numberErr *BatchNumberError
				switch {
				case number == 2:
					if !errors.As(err, &numberErr) {
						t.Errorf("AppendBatch(writer %d, number 2) = %v, want a BatchNumberError", i, err)
						return
					}

					if numberErr.Expected != 1 {
						t.Errorf("writer %d: Expected = %d, want 1", i, numberErr.Expected)
					}

					if want := writerAuthority(i); numberErr.Authority != want {
						t.Errorf("writer %d: Authority = %s, want %s", i, numberErr.Authority, want)
					}
				case err != nil:
					t.Errorf("AppendBatch(writer %d) = %v", i, err)
				case receipt.Authority != writerAuthority(i) || receipt.Number != 1:
					t.Errorf("AppendBatch(writer %d) = %+v, want its own receipt", i, receipt)
				default:
					receipts[i] = receipt
					sent[i] = signed
					entries[receipt.RaftIndex] = true
				}
			})
		}

		group.Wait()
		positions := map[uint64]bool{}
		for _, r := range receipts {
			positions[r.Position] = true
		}

		if len(receipts) != writerCount-writerCount/8 {
			t.Fatalf("number of receipts = %d, want %d", len(receipts), writerCount-writerCount/8)
		}

		if len(positions) != len(receipts) {
			t.Fatalf("number of distinct positions = %d, want %d", len(positions), len(receipts))
		}

		// Two entries start at once, and a third takes the rest. Each rejected batch splits its entry.
		const maxEntries = 3 + writerCount/8
		if len(entries) > maxEntries {
			t.Errorf("%d batches went into %d entries, want at most %d", len(receipts), len(entries), maxEntries)
		}

		again, err := m.AppendBatch(t.Context(), sent[0])
		again.RaftIndex = receipts[0].RaftIndex
		if err != nil || again != receipts[0] {
			t.Errorf("AppendBatch(repeated) = %+v, %v, want %+v", again, err, receipts[0])
		}

		c.waitForReplication()
		c.assertStatesEqual()
	})
}

// Events that arrive while a batch of their authority is in flight are signed together.
func TestOperatorEventsAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, withSlowLog)
		c.publishInitialLists()
		m := c.leader()

		var group sync.WaitGroup
		for i := range writerCount {
			group.Go(func() {
				events := []statuslog.Event{consensustest.Revocation(fmt.Sprint("operated ", i))}
				if _, err := m.AppendEvents(t.Context(), consensustest.Labour, events); err != nil {
					t.Errorf("AppendEvents(%d) = %v", i, err)
				}
			})
		}

		group.Wait()
		if got := m.View().Provinces[local].Log.Size; got > 2 {
			t.Errorf("%d events went into %d batches, want at most 2", writerCount, got)
		}
	})
}

// A rejected event does not affect the events that were to share its batch.
func TestRejectedOperatorEventIsIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, withSlowLog)
		c.publishInitialLists()
		m := c.leader()
		var mu sync.Mutex
		batches := map[uint64]int{}
		var group sync.WaitGroup
		for i := range writerCount {
			group.Go(func() {
				e := consensustest.Revocation(fmt.Sprint("operated ", i))
				if i == 40 {
					e.Effective = now() + 3600 // refused: in the future
				}

				receipt, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{e})
				mu.Lock()
				defer mu.Unlock()

				if i == 40 {
					if refusalCode(err) == "" {
						t.Errorf("AppendEvents(an event in the future) = %+v, want a refusal", receipt)
					}

					return
				}

				if err != nil {
					t.Errorf("AppendEvents(%d) = %v", i, err)
				}

				batches[receipt.Number]++
			})
		}

		group.Wait()
		if got := m.View().Provinces[local].Log.Size; got != uint64(len(batches)) {
			t.Errorf("the log holds %d batches, receipts name %d", got, len(batches))
		}

		tx := m.ReadTx()
		defer tx.Close()

		for i := range writerCount {
			want := 1
			if i == 40 {
				want = 0
			}

			entries, err := tx.Events(local, anyAuthority,
				statuslog.KindCredential, consensustest.Revocation(fmt.Sprint("operated ", i)).Subject)
			if err != nil || len(entries) != want {
				t.Errorf("events of writer %d = %d, %v, want %d", i, len(entries), err, want)
			}
		}

		_, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{
			consensustest.Revocation("one more"),
		})
		if err != nil {
			t.Errorf("AppendEvents() after them = %v", err)
		}
	})
}

// A full queue returns ErrBusy immediately. A write that is canceled while queued has no effect.
func TestQueueIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.HeartbeatTimeout = 20 * time.Second
			cfg.MaxQueuedWrites = 10
		})

		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[local]
		if err := m.PublishTrustList(t.Context(), p.NextList(addWriterAuthorities).Raw); err != nil {
			t.Fatal(err)
		}

		c.waitForReplication()
		const batchLanes = 2        // entries of batches in flight
		for _, o := range c.nodes { // nothing commits from here on
			if o != m {
				c.disconnect(o)
			}
		}

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()

		var mu sync.Mutex
		unknown := 0
		timedOut := 0
		rejected := 0
		start := time.Now()
		var group sync.WaitGroup
		for i := range 40 {
			group.Go(func() {
				_, err := m.AppendBatch(ctx, signWriterBatch(i, 1))
				mu.Lock()
				defer mu.Unlock()

				switch {
				case errors.Is(err, ErrUnknownOutcome):
					unknown++
				case errors.Is(err, ErrBusy) && time.Since(start) < time.Second:
					rejected++
				case errors.Is(err, ErrBusy):
					timedOut++
				default:
					t.Errorf("AppendBatch(writer %d) = %v, want busy or unknown", i, err)
				}
			})

			synctest.Wait()
		}

		group.Wait()
		if unknown != batchLanes {
			t.Errorf("writes with an unknown outcome = %v, want %v", unknown, batchLanes)
		}

		if timedOut != 10 {
			t.Errorf("writes that timed out in the queue = %d, want 10", timedOut)
		}

		if rejected != 40-10-batchLanes {
			t.Errorf("writes rejected at once = %v, want %v", rejected, 40-10-batchLanes)
		}

		for _, o := range c.nodes {
			c.reconnect(o)
		}

		c.waitForReplication()
		if got := m.View().Provinces[local].Log.Size; got > batchLanes {
			t.Errorf("the log holds %d batches, want those at most that were under way", got)
		}
	})
}

const writerCount = 64

// writerAuthority names the authority of a writer.
func writerAuthority(i int) string { return fmt.Sprintf("11310000MB00%05dX", i) }

func writerKeyName(i int) string { return fmt.Sprint("writer ", i) }

// addWriterAuthorities gives each writer an authority with a status key of its own.
func addWriterAuthorities(l *list.List) {
	police := l.Anchors[policeAnchor]
	for i := range writerCount {
		a := police
		a.ID = fmt.Sprintf("writer-%02d", i)
		a.Authority = writerAuthority(i)
		a.StatusKeys = []list.StatusKey{{Key: consensustest.Key(writerKeyName(i)).Public()}}
		l.Anchors = append(l.Anchors, a)
	}

	slices.SortFunc(l.Anchors, func(a, b list.Anchor) int {
		if a.ID < b.ID {
			return -1
		}

		return 1
	})
}
