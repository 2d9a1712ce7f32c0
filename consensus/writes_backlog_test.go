package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// While the other provinces have not confirmed one large write, further large writes through a
// follower fail with ErrBusy, but a small one passes. The late confirmation also spaces out the
// heads, so the third leaf is in a head only after the second wait.
func TestBacklogLimitsWriters(t *testing.T) {
	const provinceCount = 500 // so many that one write of 50 events fills the window
	synctest.Test(t, func(t *testing.T) {
		var confirmed atomic.Uint64
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.PeerProgress = func(uint64) (uint64, int) { return confirmed.Load(), provinceCount }
		})

		c.publishInitialLists()
		var events []statuslog.Event
		for i := range 50 {
			events = append(events, consensustest.Revocation(fmt.Sprint(i)))
		}

		m := c.follower()
		assertAppendReturns := func(n int, want error) {
			t.Helper()
			if _, err := m.AppendEvents(t.Context(), consensustest.Labour, events[:n]); !errors.Is(err, want) {
				t.Fatalf("AppendEvents(%d events) = %v, want %v", n, err, want)
			}
		}

		signed := c.world.Provinces[local].SignBatch(1, events...)
		assertAppendReturns(50, nil)
		assertAppendReturns(50, ErrBusy)
		if _, err := m.AppendBatch(t.Context(), signed); !errors.Is(err, ErrBusy) {
			t.Fatalf("AppendBatch = %v, want ErrBusy", err)
		}

		assertAppendReturns(1, nil)
		confirmed.Store(2)
		if r, err := m.AppendBatch(t.Context(), signed); err != nil || r.LeafIndex != 2 {
			t.Fatalf("AppendBatch after the confirmation = leaf %d, %v, want leaf 2", r.LeafIndex, err)
		}

		for _, want := range []uint64{2, 3} {
			time.Sleep(1200 * time.Millisecond)
			if got := m.View().Provinces[local].Head.Log.Size; got != want {
				t.Errorf("the head pins %d leaves, want %d", got, want)
			}
		}
	})
}

// After NotifyPeerProgress, the backlog limiter notices that another province has confirmed a
// write.
func TestConfirmationReachesTheLimiter(t *testing.T) {
	const provinceCount = 1
	synctest.Test(t, func(t *testing.T) {
		var confirmed atomic.Uint64
		c := startCluster(t, 1, func(cfg *Config) {
			cfg.PeerProgress = func(uint64) (uint64, int) { return confirmed.Load(), provinceCount }
		})

		c.publishInitialLists()
		m := c.leader()
		_, err := m.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, consensustest.Revocation("one")))
		if err != nil {
			t.Fatal(err)
		}

		confirmed.Store(1)
		m.NotifyPeerProgress()
		time.Sleep(200 * time.Millisecond)
		if m.backlogLimiter.ConfirmationDelay() == 0 {
			t.Error("ConfirmationDelay() = 0, want the delay of the confirmed write")
		}
	})
}

// A connLimitedLink has as many connections for forwarded requests as a transport.CallPort.
type connLimitedLink struct {
	transport.Link
	conns *semaphore.Weighted
}

func (l connLimitedLink) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	if kind == callForward {
		if err := l.conns.Acquire(ctx, 1); err != nil {
			return nil, err
		}

		defer l.conns.Release(1)
	}

	return l.Link.Call(ctx, to, kind, request)
}

// More writers than a follower has connections wait for admission. Other requests to that follower
// pass before any of them gives up.
func TestWaitingWritersLeaveRoomOnFollower(t *testing.T) {
	const provinceCount = 500 // so many that one write of 50 events fills the window
	synctest.Test(t, func(t *testing.T) {
		var confirmed atomic.Uint64
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.PeerProgress = func(uint64) (uint64, int) { return confirmed.Load(), provinceCount }
			cfg.Link = connLimitedLink{cfg.Link, semaphore.NewWeighted(transport.MaxConnsPerKind)}
		})

		c.publishInitialLists()
		var events []statuslog.Event
		for i := range 50 {
			events = append(events, consensustest.Revocation(fmt.Sprint(i)))
		}

		m := c.follower()
		consensustest.Must(m.AppendEvents(t.Context(), consensustest.Labour, events)) // fills the window
		var flood sync.WaitGroup
		var ended atomic.Int32
		for range 2 * transport.MaxConnsPerKind {
			flood.Go(func() {
				_, err := m.AppendEvents(t.Context(), consensustest.Labour, events)
				if err != nil && !errors.Is(err, ErrBusy) {
					t.Errorf("a write of the flood = %v, want nil or ErrBusy", err)
				}

				ended.Add(1)
			})
		}

		synctest.Wait()
		assertOvertookWaitingWrites := func(what string, err error) {
			t.Helper()
			if err != nil {
				t.Errorf("%s: error = %v, want nil", what, err)
			}

			if ended.Load() > 0 {
				t.Errorf("%s: it returned after %d of the waiting writes, want it first", what, ended.Load())
			}
		}

		trustList := c.world.Provinces[local].NextList(nil)
		assertOvertookWaitingWrites("a trust list", m.PublishTrustList(t.Context(), trustList.Raw))
		_, err := m.AppendEvents(t.Context(), consensustest.Labour, events[:1])
		assertOvertookWaitingWrites("a small revocation", err)

		receipt := make(chan Receipt)
		go func() {
			r, _ := m.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, events...))
			receipt <- r
		}()

		synctest.Wait()
		confirmed.Store(2)
		r := <-receipt
		if r.EventCount != 50 {
			t.Errorf("batch of another authority: EventCount = %d, want 50", r.EventCount)
		}

		if r.LeafIndex > 3 {
			t.Errorf("batch of another authority: LeafIndex = %d, want at most 3", r.LeafIndex)
		}

		flood.Wait()
	})
}
