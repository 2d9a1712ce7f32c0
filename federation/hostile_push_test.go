package federation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// One peer cannot hold more streams open than the bound; another peer is not affected.
func TestStreamsAreBounded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		w.at[sh].start()
		w.at[zj].start()
		later(time.Second)
		for range 50 {
			s := must(w.at[gd].host.NewStream(t.Context(), w.at[sh].id, wire.HeadProtocol.ID))
			defer s.Reset()
			_, _ = s.Write([]byte{0})
		}

		later(time.Second)
		if got, want := w.at[sh].counted("rejected_total",
			"reason=busy"), 50-wire.HeadProtocol.MaxStreamsPerPeer; got != want {
			t.Errorf("streams rejected = %d, want %d", got, want)
		}

		w.at[zj].reg.signHead(leaf(0, 10))
		later(time.Second)
		w.holds(sh, zj)
		later(wire.HeadProtocol.Timeout)
		for range wire.HeadProtocol.MaxStreamsPerPeer {
			s := must(w.at[gd].host.NewStream(t.Context(), w.at[sh].id, wire.HeadProtocol.ID))
			defer s.Reset()
			_, _ = s.Write([]byte{0})
		}

		later(time.Second)
		if got, want := w.at[sh].counted("rejected_total",
			"reason=busy"), 50-wire.HeadProtocol.MaxStreamsPerPeer; got != want {
			t.Errorf("streams rejected after all slots were released = %d, want still %d", got, want)
		}
	})
}

// Heads are refused with their reason, and nothing changes.
func TestPushedHeadIsRefused(t *testing.T) {
	good := func(r *fakeRegistry) head.Head {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.nextHead()
	}

	cases := map[string]struct {
		push func(w *world) []byte
		from trust.Province
		code trust.RefusalCode
	}{
		"no head": {func(*world) []byte { return []byte("{}") }, sh, trust.Malformed},
		"another's": {
			func(w *world) []byte { return issueHead(good(w.at[sh].reg), sh) },
			gd,
			trust.ForeignProvince,
		},
		"foreign signature": {func(w *world) []byte { return issueHead(good(w.at[sh].reg), gd) }, sh, trust.UnknownKey},
		"from the future": {func(w *world) []byte {
			h := good(w.at[sh].reg)
			h.Issued = h.Issued.Add(10 * time.Minute)
			return issueHead(h, sh)
		}, sh, trust.FromFuture},
		"another epoch": {func(w *world) []byte {
			h := good(w.at[sh].reg)
			h.Epoch = 2
			return issueHead(h, sh)
		}, sh, trust.WrongEpoch},
		"a leap": {func(w *world) []byte {
			h := good(w.at[sh].reg)
			h.Sequence = 1 << 52
			return issueHead(h, sh)
		}, sh, trust.FastForward},
		"unknown province": {func(w *world) []byte {
			h := good(w.at[sh].reg)
			h.Province = "990000"
			return issueHead(h, "990000")
		}, sh, trust.UnknownProvince},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := newWorld(t, sh, zj, gd)
				w.at[zj].addHost()
				w.at[sh].addHost()
				w.at[gd].addHost()
				w.linkAll()
				w.at[zj].start()
				raw := test.push(w)
				var reply wire.PushResponse
				_, err := w.at[test.from].try(w.at[zj], wire.HeadProtocol, func(s network.Stream) {
					_ = wire.Write(s, &wire.Push{Head: raw})
					if err := wire.Read(s, s.Scope(), &reply); err != nil {
						t.Error(err)
					}
				})
				if err != nil || reply.Outcome != wire.OutcomeRefused || reply.Code != string(test.code) {
					t.Errorf("answer = %+v, %v; want refused with %s", reply, err, test.code)
				}

				w.holdsNone(zj, sh)
				if got := w.at[zj].counted("refusals_total", "code="+string(test.code)); got == 0 {
					t.Errorf("refusals with %s = 0, want it counted", test.code)
				}
			})
		})
	}
}

// Wrong attached data is fetched again, and the head is still accepted.
func TestWrongAttachmentIsReplaced(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.at[sh].reg.setLeading(false)
		w.startAll()
		later(time.Second)
		w.at[sh].reg.signHead(leaf(0, 10), leaf(1, 10))
		m := wire.Push{
			Head:   w.at[sh].reg.View().Provinces[sh].Head.Raw,
			List:   []byte("[]"),
			Leaves: [][]byte{leaf(0, 10), leaf(9, 10)},
		}
		r := w.at[zj].node.exchanger.receiver.receivePush(
			t.Context(),
			transport.Caller{ID: w.at[sh].id, Province: sh},
			m,
		)
		if r.outcome != wire.OutcomeAccepted {
			t.Errorf("push with a wrong gift = %d, %v; want accepted", r.outcome, r.err)
		}

		w.holds(zj, sh)
	})
}

// A silent peer delays the push to its province only briefly.
func TestSilentPeerIsHedged(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		silent := w.unlisted("silent")
		silent.swallow(protocols...)
		second := w.publishNational(func(l *national.List) {
			l.Provinces[1].Peers = append(
				[]national.Peer{{ID: silent.id.String(), Addrs: []string{silent.addr}}},
				l.Provinces[1].Peers...,
			)
		})

		for _, code := range w.order {
			if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
				t.Fatal(err)
			}

			w.at[code].addHost()
		}

		w.linkAll()
		w.at[zj].reg.setLeading(false) // nothing but the push shall bring the head
		w.at[sh].exchange = time.Hour
		w.at[sh].start()
		w.at[zj].start()
		later(20 * time.Second)

		// the one that answered last
		w.at[sh].node.net.UpdatePeerState(
			silent.id,
			func(p *transport.PeerState) { p.LastSuccessAt = time.Now().Add(time.Second) },
		)
		w.at[sh].reg.signHead(leaf(0, 10))
		later(pushHedgeDelay - time.Second)
		w.holdsNone(zj, sh)
		later(2 * time.Second)
		w.holds(zj, sh)
	})
}

// Heads that pin unavailable data cause a backoff.
func TestHeadsThatPinNothingBackOff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		hostile := w.at[gd]
		for _, code := range w.order {
			w.at[code].addHost()
		}

		w.linkAll()
		asked := 0
		hostile.serveListsOf(hostile.reg)
		answerWith(hostile, wire.LogProtocol, func(*wire.LogRequest) wire.Message {
			asked++
			return &wire.LogResponse{}
		})

		w.at[sh].start()
		w.at[zj].start()
		for i := range 300 {
			hostile.reg.signHead(leaf(uint64(i), 10))
			n := w.at[sh].node
			n.exchanger.receiver.receivePush(t.Context(), transport.Caller{ID: hostile.id, Province: gd}, wire.Push{
				Head: hostile.reg.View().Provinces[gd].Head.Raw,
			})
			later(200 * time.Millisecond)
		}

		if asked == 0 || asked > 15 {
			t.Errorf("a minute of heads that pin nothing had the log asked for %d times, want 1 to 15", asked)
		}

		answerWith(hostile, wire.LogProtocol, hostile.reg.answerLog)
		later(maxFetchBackoff)
		w.at[sh].node.exchanger.receiver.receivePush(
			t.Context(),
			transport.Caller{ID: hostile.id, Province: gd},
			wire.Push{
				Head: hostile.reg.View().Provinces[gd].Head.Raw,
			},
		)
		w.holds(sh, gd)
	})
}

// If the registry cannot decide, the head is pushed again.
func TestUndecidedHeadComesAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj)
		w.startAll()
		later(time.Second)
		tries := 0
		w.at[zj].reg.hold = func(context.Context, registry.Update) error {
			tries++
			if tries < 3 {
				return errors.New("no leader")
			}

			return nil
		}

		w.at[sh].reg.signHead(leaf(0, 10))
		later(5 * time.Second)
		w.holds(zj, sh)
		if got := w.at[zj].counted("refusals_total"); got != 0 {
			t.Errorf("refusals = %d, want none: nothing was wrong with the head", got)
		}
	})
}

func TestPeerWithADifferentProtocolVersion(t *testing.T) {
	for served, want := range map[protocol.ID]string{
		"/hutong/exchange/2": "only version 2 of this protocol, but this node uses version 3; the peer runs a release candidate",
		"/hutong/exchange/4": "only version 4 of this protocol, but this node uses version 3; install a newer release",
	} {
		bubble(t, func(t *testing.T) {
			w := newWorld(t, sh, zj)
			for _, code := range w.order {
				w.at[code].addHost()
			}

			w.at[zj].swallow(wire.Protocol{ID: served})
			w.linkAll()
			w.at[sh].start()
			later(time.Second)

			err := w.at[sh].node.net.WithStream(
				t.Context(),
				w.at[zj].id,
				wire.ExchangeProtocol,
				func(network.Stream) error { return nil },
			)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("WithStream(a peer that serves %s) = %v, want %q", served, err, want)
			}
		})
	}
}
