package federation

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// ConfirmedLogSize returns the log size that enough provinces have confirmed, and how many
// provinces take part. Unreachable provinces and those that have stalled for long are excluded.
// Each step adds one leaf.
func TestConfirmedLogSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong, sichuan)
		w.startAll()
		advanceClock(time.Second)
		home := w.at[shanghai]
		leaves := uint64(0)
		stallProvince := func(code trust.Province) {
			w.at[code].reg.setLeading(false)
			for _, p := range []wire.Protocol{wire.HeadProtocol, wire.ExchangeProtocol} {
				w.at[code].node.net.Serve(p, func(context.Context, transport.Caller, network.Stream) error {
					return wire.ErrBusy
				})
			}
		}

		for _, step := range []struct {
			name          string
			change        func()
			wantSize      uint64
			wantProvinces int
		}{
			{name: "all confirm", change: func() {}, wantSize: 1, wantProvinces: 3},
			{name: "one stalls", change: func() { stallProvince(zhejiang) }, wantSize: 2, wantProvinces: 3},
			{name: "only one confirms", change: func() { stallProvince(guangdong) }, wantSize: 2, wantProvinces: 3},
			{name: "one is dead", change: func() { w.disconnect(shanghai, zhejiang) }, wantSize: 4, wantProvinces: 2},
			{
				name:          "one has stalled for long",
				change:        func() { advanceClock(confirmTimeout) },
				wantSize:      5,
				wantProvinces: 1,
			},
			{name: "on a follower", change: func() { home.reg.setLeading(false) }, wantSize: 0, wantProvinces: 0},
		} {
			step.change()
			home.reg.appendAndSignHead(newLeafAt(leaves, payloadBytes(100)))
			leaves++
			advanceClock(time.Second)
			h := home.reg.View().Provinces[shanghai].Head
			if size, n := home.node.ConfirmedLogSize(h.Epoch); size != step.wantSize || n != step.wantProvinces {
				t.Errorf("%s: ConfirmedLogSize() = %d, %d, want %d, %d",
					step.name, size, n, step.wantSize, step.wantProvinces)
			}

			if got := home.node.unconfirmedLeafCounts()[zhejiang]; step.wantProvinces > 0 && got != leaves-1 {
				t.Errorf("%s: unconfirmed = %d, want %d", step.name, got, leaves-1)
			}
		}
	})
}

// When the registry is notified of a confirmation, ConfirmedLogSize already includes it.
func TestRegistryHearsOfConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		home := w.at[shanghai]
		var confirmedSize atomic.Uint64
		home.reg.mu.Lock()
		home.reg.onPeerProgress = func() {
			h := home.reg.View().Provinces[shanghai].Head
			size, _ := home.node.ConfirmedLogSize(h.Epoch)
			confirmedSize.Store(size)
		}

		home.reg.mu.Unlock()
		home.reg.appendAndSignHead(newLeafAt(0, payloadBytes(100)))
		advanceClock(time.Second)
		if got := confirmedSize.Load(); got != 1 {
			t.Errorf("ConfirmedLogSize() after a push = %d, want 1", got)
		}

		w.at[zhejiang].node.net.Serve(wire.HeadProtocol, func(context.Context, transport.Caller, network.Stream) error {
			return wire.ErrBusy
		})

		home.reg.appendAndSignHead(newLeafAt(1, payloadBytes(100)))
		advanceClock(4 * DefaultExchangeInterval)
		if got := confirmedSize.Load(); got != 2 {
			t.Errorf("ConfirmedLogSize() after exchanges without a push = %d, want 2", got)
		}
	})
}

// The only source sends half of a large piece, and then closes the stream or hangs. Nothing of that
// piece is stored, and a second request gets the whole log.
func TestPieceStopsHalfway(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, shanghai, zhejiang)
			w.startAll()
			advanceClock(time.Second)
			home := w.at[shanghai]
			var stopped atomic.Bool
			home.node.net.Serve(
				wire.LogProtocol,
				func(ctx context.Context, from transport.Caller, s network.Stream) error {
					var q wire.LogRequest
					if err := wire.Read(s, from.Scope, &q); err != nil {
						return err
					}

					if stopped.Swap(true) {
						return wire.Write(s, home.reg.honestLogResponse(&q))
					}

					var frame bytes.Buffer
					_ = wire.Write(&frame, home.reg.honestLogResponse(&q))
					_, err := s.Write(frame.Bytes()[:frame.Len()/2])
					if hangs {
						<-ctx.Done()
					}

					return err
				},
			)

			home.reg.appendAndSignHead(newLeaves(1024, payloadBytes(500))...)
			advanceClock(100 * time.Millisecond)
			if p := w.at[zhejiang].stateOf(shanghai); p != nil && p.Log.Size+p.StagedLog.Size > 0 {
				t.Errorf("after half a piece: %d leaves and %d staged, want no part of it",
					p.Log.Size, p.StagedLog.Size)
			}

			if hangs {
				advanceClock(wire.LogProtocol.Timeout)
			}

			advanceClock(time.Second)
			w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		})
	}
}

// The only other province needs minutes for a head, as after an outage of the link. It must limit
// the writers, or it never catches up. ConfirmedLogSize therefore keeps counting it, although it
// has confirmed nothing.
func TestSlowFetchTakesPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		home := w.at[shanghai]
		slow := w.at[zhejiang].reg
		slow.mu.Lock()
		slow.beforeAccept = func(ctx context.Context, _ registry.Update) error {
			return delay.Sleep(ctx, 3*confirmTimeout)
		}
		slow.mu.Unlock()
		for i := range uint64(4) {
			home.reg.appendAndSignHead(newLeafAt(i, payloadBytes(100)))
			advanceClock(confirmTimeout / 2)
			h := home.reg.View().Provinces[shanghai].Head
			if size, n := home.node.ConfirmedLogSize(h.Epoch); size != 0 || n != 1 {
				t.Errorf("after %d heads: ConfirmedLogSize() = %d, %d, want 0, 1", i+1, size, n)
			}
		}
	})
}
