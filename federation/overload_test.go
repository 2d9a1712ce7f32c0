package federation

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

func TestProgress(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd, sc)
		w.startAll()
		later(time.Second)
		home := w.at[sh]
		leaves := uint64(0)
		stall := func(code trust.Province) {
			w.at[code].reg.setLeading(false)
			for _, p := range []wire.Protocol{wire.HeadProtocol, wire.ExchangeProtocol} {
				w.at[code].node.net.Serve(p, func(context.Context, transport.Caller, network.Stream) error {
					return wire.ErrBusy
				})
			}
		}

		for _, step := range []struct {
			name      string
			change    func()
			size      uint64
			provinces int
		}{
			{"all confirm", func() {}, 1, 3},
			{"one stalls", func() { stall(zj) }, 2, 3},
			{"only one confirms", func() { stall(gd) }, 2, 3},
			{"one is dead", func() { w.disconnect(sh, zj) }, 4, 2},
			{"one has stalled for long", func() { later(confirmTimeout) }, 5, 1},
			{"on a follower", func() { home.reg.setLeading(false) }, 0, 0},
		} {
			step.change()
			home.reg.signHead(leaf(leaves, 100))
			leaves++
			later(time.Second)
			h := home.reg.View().Provinces[sh].Head
			if size, n := home.node.ConfirmedLogSize(h.Epoch); size != step.size || n != step.provinces {
				t.Errorf("%s: Progress = %d, %d, want %d, %d", step.name, size, n, step.size, step.provinces)
			}

			if got := home.node.unconfirmedLeafCounts()[zj]; step.provinces > 0 && got != leaves-1 {
				t.Errorf("%s: unconfirmed = %d, want %d", step.name, got, leaves-1)
			}
		}
	})
}

// The registry hears of a confirmation when ConfirmedLogSize already includes it.
func TestRegistryHearsOfConfirmation(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		home := w.at[sh]
		var heard atomic.Uint64
		home.reg.mu.Lock()
		home.reg.confirmed = func() {
			h := home.reg.View().Provinces[sh].Head
			size, _ := home.node.ConfirmedLogSize(h.Epoch)
			heard.Store(size)
		}

		home.reg.mu.Unlock()
		home.reg.signHead(leaf(0, 100))
		later(time.Second)
		if got := heard.Load(); got != 1 {
			t.Errorf("Progress after a push = %d, want 1", got)
		}

		w.at[zj].node.net.Serve(wire.HeadProtocol, func(context.Context, transport.Caller, network.Stream) error {
			return wire.ErrBusy
		})

		home.reg.signHead(leaf(1, 100))
		later(4 * DefaultExchangeInterval)
		if got := heard.Load(); got != 2 {
			t.Errorf("Progress after exchanges without a push = %d, want 2", got)
		}
	})
}

// The only source sends half of a large piece, and then closes the stream or hangs.
func TestPieceStopsHalfway(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t, sh, zj)
			w.startAll()
			later(time.Second)
			home := w.at[sh]
			var stopped atomic.Bool
			home.node.net.Serve(
				wire.LogProtocol,
				func(ctx context.Context, from transport.Caller, s network.Stream) error {
					var q wire.LogRequest
					if err := wire.Read(s, from.Scope, &q); err != nil {
						return err
					}

					if stopped.Swap(true) {
						return wire.Write(s, home.reg.answerLog(&q))
					}

					var frame bytes.Buffer
					_ = wire.Write(&frame, home.reg.answerLog(&q))
					_, err := s.Write(frame.Bytes()[:frame.Len()/2])
					if hangs {
						<-ctx.Done()
					}

					return err
				},
			)

			home.reg.signHead(manyLeaves(1024, 500)...)
			later(100 * time.Millisecond)
			if p := w.at[zj].reg.View().Provinces[sh]; p != nil && p.Log.Size+p.StagedLog.Size > 0 {
				t.Errorf("after half a piece: %d leaves and %d staged, want no part of it",
					p.Log.Size, p.StagedLog.Size)
			}

			if hangs {
				later(wire.LogProtocol.Timeout)
			}

			later(time.Second)
			w.holds(zj, sh)
		})
	}
}

// The only other province needs minutes for a head, as after an outage of the link. It must limit
// the writers, or it never catches up.
func TestSlowFetchTakesPart(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		home := w.at[sh]
		slow := w.at[zj].reg
		slow.mu.Lock()
		slow.hold = func(ctx context.Context, _ registry.Update) error { return delay.Sleep(ctx, 3*confirmTimeout) }
		slow.mu.Unlock()
		for i := range uint64(4) {
			home.reg.signHead(leaf(i, 100))
			later(confirmTimeout / 2)
			h := home.reg.View().Provinces[sh].Head
			if size, n := home.node.ConfirmedLogSize(h.Epoch); size != 0 || n != 1 {
				t.Errorf("after %d heads: Progress = %d, %d, want 0, 1", i+1, size, n)
			}
		}
	})
}
