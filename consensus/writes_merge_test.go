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

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// singleOf returns a writer's batch of one event.
func singleOf(writer int, number uint64) []byte {
	b := statuslog.Batch{
		Province:  own,
		Authority: authorityOf(writer),
		Number:    number,
		Time:      consensustest.StartTime,
		Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint(writer, " ", number))},
	}
	return consensustest.Must(b.Sign(consensustest.Key(writerKey(writer))))
}

// Concurrent batches share entries. Each has its own receipt, a rejected one does not affect the
// others, and a repeated one gets its old receipt.
func TestBatchesAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		m := c.leader()
		p := c.world.Provinces[own]
		if err := m.PublishTrustList(t.Context(), p.NextList(manyAuthorities).Raw); err != nil {
			t.Fatal(err)
		}

		c.settle()
		var mu sync.Mutex
		receipts := map[int]Receipt{}
		sent := map[int][]byte{}
		entries := map[uint64]bool{}
		nodes := c.nodes
		var group sync.WaitGroup
		for i := range writers {
			group.Go(func() {
				number := uint64(1)
				if i%8 == 7 {
					number = 2 // the wrong number
				}

				signed := singleOf(i, number)
				receipt, err := nodes[i%3].AppendBatch(t.Context(), signed)
				mu.Lock()
				defer mu.Unlock()

				var wrong *BatchNumberError
				switch {
				case number == 2:
					if !errors.As(err, &wrong) {
						t.Errorf("AppendBatch(writer %d, number 2) = %v, want a BatchNumberError", i, err)
						return
					}

					if wrong.Expected != 1 {
						t.Errorf("writer %d: Expected = %d, want 1", i, wrong.Expected)
					}

					if want := authorityOf(i); wrong.Authority != want {
						t.Errorf("writer %d: Authority = %s, want %s", i, wrong.Authority, want)
					}
				case err != nil:
					t.Errorf("AppendBatch(writer %d) = %v", i, err)
				case receipt.Authority != authorityOf(i) || receipt.Number != 1:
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

		if len(receipts) != writers-writers/8 {
			t.Fatalf("number of receipts = %d, want %d", len(receipts), writers-writers/8)
		}

		if len(positions) != len(receipts) {
			t.Fatalf("number of distinct positions = %d, want %d", len(positions), len(receipts))
		}

		if len(entries) > writers/2 {
			t.Errorf("%d batches went into %d entries, want them gathered", len(receipts), len(entries))
		}

		again, err := m.AppendBatch(t.Context(), sent[0])
		again.RaftIndex = receipts[0].RaftIndex
		if err != nil || again != receipts[0] {
			t.Errorf("AppendBatch(repeated) = %+v, %v, want %+v", again, err, receipts[0])
		}

		c.settle()
		c.checkEqual()
	})
}

// Concurrent events of one authority are signed together. A rejected one does not affect the others.
func TestOperatorEventsAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		m := c.leader()
		var mu sync.Mutex
		batches := map[uint64]int{}
		var group sync.WaitGroup
		for i := range writers {
			group.Go(func() {
				e := consensustest.Revocation(fmt.Sprint("operated ", i))
				if i == 40 {
					e.Effective = now() + 3600 // refused: in the future
				}

				receipt, err := m.AppendEvents(t.Context(), consensustest.Labour, []statuslog.Event{e})
				mu.Lock()
				defer mu.Unlock()

				if i == 40 {
					if codeOf(err) == "" {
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
		if got := m.View().Provinces[own].Log.Size; got != uint64(len(batches)) {
			t.Errorf("the log holds %d batches, receipts name %d", got, len(batches))
		}

		d := m.ReadTx()
		defer d.Close()

		for i := range writers {
			want := 1
			if i == 40 {
				want = 0
			}

			entries, err := d.Events(own, "",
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

		c.begin()
		m := c.leader()
		p := c.world.Provinces[own]
		if err := m.PublishTrustList(t.Context(), p.NextList(manyAuthorities).Raw); err != nil {
			t.Fatal(err)
		}

		c.settle()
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
		late := 0
		atOnce := 0
		begin := time.Now()
		var group sync.WaitGroup
		for i := range 40 {
			group.Go(func() {
				_, err := m.AppendBatch(ctx, singleOf(i, 1))
				mu.Lock()
				defer mu.Unlock()

				switch {
				case errors.Is(err, ErrUnknownOutcome):
					unknown++
				case errors.Is(err, ErrBusy) && time.Since(begin) < time.Second:
					atOnce++
				case errors.Is(err, ErrBusy):
					late++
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

		if late != 10 {
			t.Errorf("writes that timed out in the queue = %d, want 10", late)
		}

		if atOnce != 40-10-batchLanes {
			t.Errorf("writes rejected at once = %v, want %v", atOnce, 40-10-batchLanes)
		}

		for _, o := range c.nodes {
			c.join(o)
		}

		c.settle()
		if got := m.View().Provinces[trust.Province(own)].Log.Size; got > batchLanes {
			t.Errorf("the log holds %d batches, want those at most that were under way", got)
		}
	})
}

const writers = 64

// authorityOf names the authority of a writer.
func authorityOf(i int) string { return fmt.Sprintf("11310000MB00%05dX", i) }

func writerKey(i int) string { return fmt.Sprint("writer ", i) }

// manyAuthorities gives each writer an authority with a status key of its own.
func manyAuthorities(l *list.List) {
	police := l.Anchors[1]
	for i := range writers {
		a := police
		a.ID = fmt.Sprintf("writer-%02d", i)
		a.Authority = authorityOf(i)
		a.StatusKeys = []list.StatusKey{{Key: consensustest.Key(writerKey(i)).Public()}}
		l.Anchors = append(l.Anchors, a)
	}

	slices.SortFunc(l.Anchors, func(a, b list.Anchor) int {
		if a.ID < b.ID {
			return -1
		}

		return 1
	})
}
