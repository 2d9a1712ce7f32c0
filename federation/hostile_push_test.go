package federation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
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
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.addAndLinkHosts()
		w.at[shanghai].start()
		w.at[zhejiang].start()
		advanceClock(time.Second)
		for range 50 {
			s := must(w.at[guangdong].host.NewStream(t.Context(), w.at[shanghai].id, wire.HeadProtocol.ID))
			defer s.Reset()
			_, _ = s.Write([]byte{0})
		}

		advanceClock(time.Second)
		wantRejected := 50 - wire.HeadProtocol.MaxStreamsPerPeer
		if got := w.at[shanghai].counterValue("rejected_total", "reason=busy"); got != wantRejected {
			t.Errorf("streams rejected = %d, want %d", got, wantRejected)
		}

		w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(time.Second)
		w.at[shanghai].assertHasLatestHeadOf(zhejiang)
		advanceClock(wire.HeadProtocol.Timeout)
		for range wire.HeadProtocol.MaxStreamsPerPeer {
			s := must(w.at[guangdong].host.NewStream(t.Context(), w.at[shanghai].id, wire.HeadProtocol.ID))
			defer s.Reset()
			_, _ = s.Write([]byte{0})
		}

		advanceClock(time.Second)
		if got := w.at[shanghai].counterValue("rejected_total", "reason=busy"); got != wantRejected {
			t.Errorf("streams rejected after all slots were released = %d, want still %d", got, wantRejected)
		}
	})
}

// Heads are refused with their reason, and nothing changes.
func TestPushedHeadIsRefused(t *testing.T) {
	nextHeadOf := func(r *fakeRegistry) head.Head {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.nextHead()
	}

	cases := map[string]struct {
		push     func(w *world) []byte
		from     trust.Province
		wantCode trust.RefusalCode
	}{
		"no head": {
			push:     func(*world) []byte { return []byte("{}") },
			from:     shanghai,
			wantCode: trust.Malformed,
		},
		"another's": {
			push:     func(w *world) []byte { return signHeadAs(nextHeadOf(w.at[shanghai].reg), shanghai) },
			from:     guangdong,
			wantCode: trust.ForeignProvince,
		},
		"foreign signature": {
			push:     func(w *world) []byte { return signHeadAs(nextHeadOf(w.at[shanghai].reg), guangdong) },
			from:     shanghai,
			wantCode: trust.UnknownKey,
		},
		"from the future": {
			push: func(w *world) []byte {
				h := nextHeadOf(w.at[shanghai].reg)
				h.Issued = h.Issued.Add(10 * time.Minute)
				return signHeadAs(h, shanghai)
			},
			from:     shanghai,
			wantCode: trust.FromFuture,
		},
		"another epoch": {
			push: func(w *world) []byte {
				h := nextHeadOf(w.at[shanghai].reg)
				h.Epoch = 2
				return signHeadAs(h, shanghai)
			},
			from:     shanghai,
			wantCode: trust.WrongEpoch,
		},
		"a leap": {
			push: func(w *world) []byte {
				h := nextHeadOf(w.at[shanghai].reg)
				h.Sequence = 1 << 52
				return signHeadAs(h, shanghai)
			},
			from:     shanghai,
			wantCode: trust.FastForward,
		},
		"unknown province": {
			push: func(w *world) []byte {
				h := nextHeadOf(w.at[shanghai].reg)
				h.Province = "990000"
				return signHeadAs(h, "990000")
			},
			from:     shanghai,
			wantCode: trust.UnknownProvince,
		},
	}

	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, shanghai, zhejiang, guangdong)
				w.at[zhejiang].addHost()
				w.at[shanghai].addHost()
				w.at[guangdong].addHost()
				w.linkAll()
				w.at[zhejiang].start()
				raw := test.push(w)
				var reply wire.PushResponse
				_, err := w.at[test.from].sendRaw(w.at[zhejiang], wire.HeadProtocol, func(s network.Stream) {
					_ = wire.Write(s, &wire.Push{Head: raw})
					if err := wire.Read(s, s.Scope(), &reply); err != nil {
						t.Error(err)
					}
				})
				if err != nil {
					t.Errorf("pushing the head: %v", err)
				}

				if reply.Outcome != wire.OutcomeRefused {
					t.Errorf("pushing the head: Outcome = %v, want %v", reply.Outcome, wire.OutcomeRefused)
				}

				if reply.Code != string(test.wantCode) {
					t.Errorf("pushing the head: Code = %q, want %q", reply.Code, test.wantCode)
				}

				w.at[zhejiang].assertHasNoHeadOf(shanghai)
				if got := w.at[zhejiang].counterValue("refusals_total", "code="+string(test.wantCode)); got == 0 {
					t.Errorf("refusals with %s = 0, want it counted", test.wantCode)
				}
			})
		})
	}
}

// Wrong attached data is fetched again, and the head is still accepted.
func TestWrongAttachmentIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.at[shanghai].reg.setLeading(false)
		w.startAll()
		advanceClock(time.Second)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0), smallLeafAt(1))
		m := wire.Push{
			Head:   w.at[shanghai].stateOf(shanghai).Head.Raw,
			List:   []byte("[]"),
			Leaves: [][]byte{smallLeafAt(0), smallLeafAt(9)},
		}
		r := w.at[zhejiang].node.exchanger.receiver.receivePush(
			t.Context(),
			transport.Caller{ID: w.at[shanghai].id, Province: shanghai},
			m,
		)
		if r.outcome != wire.OutcomeAccepted {
			t.Errorf("push with wrong attachments = %d, %v; want accepted", r.outcome, r.err)
		}

		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// A silent peer delays the push to its province only briefly.
func TestSilentPeerIsHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		silent := w.addUnlistedHost("silent")
		silent.neverRespondTo(allProtocols...)
		second := w.signNextNational(func(l *national.List) {
			l.Provinces[1].Peers = append(
				[]national.Peer{{ID: silent.id.String(), Addrs: []string{silent.addr}}},
				l.Provinces[1].Peers...,
			)
		})

		for _, code := range w.provinces {
			if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{second}); err != nil {
				t.Fatal(err)
			}

			w.at[code].addHost()
		}

		w.linkAll()
		w.at[zhejiang].reg.setLeading(false) // so that only the push delivers the head
		w.at[shanghai].exchangeInterval = time.Hour
		w.at[shanghai].start()
		w.at[zhejiang].start()
		advanceClock(20 * time.Second)

		// The peer that responded most recently is tried first.
		w.at[shanghai].node.net.UpdatePeerState(
			silent.id,
			func(p *transport.PeerState) { p.LastSuccessAt = time.Now().Add(time.Second) },
		)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(pushHedgeDelay - time.Second)
		w.at[zhejiang].assertHasNoHeadOf(shanghai)
		advanceClock(2 * time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// Guangdong pushes 300 heads in a minute, but serves none of their leaves. Shanghai backs off and
// requests the log at most 15 times. It accepts the latest head once the leaves are served.
func TestHeadsThatPinNothingBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		hostile := w.at[guangdong]
		w.addAndLinkHosts()
		requestCount := 0
		hostile.serveListsOf(hostile.reg)
		respondWith(hostile, wire.LogProtocol, func(*wire.LogRequest) wire.Message {
			requestCount++
			return &wire.LogResponse{}
		})

		w.at[shanghai].start()
		w.at[zhejiang].start()
		for i := range 300 {
			hostile.reg.appendAndSignHead(smallLeafAt(uint64(i)))
			n := w.at[shanghai].node
			caller := transport.Caller{ID: hostile.id, Province: guangdong}
			n.exchanger.receiver.receivePush(t.Context(), caller, wire.Push{
				Head: hostile.reg.View().Provinces[guangdong].Head.Raw,
			})
			advanceClock(200 * time.Millisecond)
		}

		if requestCount == 0 || requestCount > 15 {
			t.Errorf("a minute of heads that pin nothing had the log asked for %d times, want 1 to 15", requestCount)
		}

		respondWith(hostile, wire.LogProtocol, hostile.reg.honestLogResponse)
		advanceClock(maxFetchBackoff)
		w.at[shanghai].node.exchanger.receiver.receivePush(
			t.Context(),
			transport.Caller{ID: hostile.id, Province: guangdong},
			wire.Push{
				Head: hostile.reg.View().Provinces[guangdong].Head.Raw,
			},
		)
		w.at[shanghai].assertHasLatestHeadOf(guangdong)
	})
}

// Zhejiang's registry fails twice for lack of a leader. Shanghai pushes its head again until it is
// accepted, and no refusal is recorded.
func TestUndecidedHeadComesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.startAll()
		advanceClock(time.Second)
		tries := 0
		w.at[zhejiang].reg.beforeAccept = func(context.Context, registry.Update) error {
			tries++
			if tries < 3 {
				return errors.New("no leader")
			}

			return nil
		}

		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(5 * time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if got := w.at[zhejiang].counterValue("refusals_total"); got != 0 {
			t.Errorf("refusals = %d, want none: nothing was wrong with the head", got)
		}
	})
}

// If a peer serves only an older or a newer version of a protocol, the error names both versions
// and says which side is outdated.
func TestPeerWithADifferentProtocolVersion(t *testing.T) {
	for served, want := range map[protocol.ID]string{
		"/hutong/exchange/2": "only version 2 of this protocol, but this node uses version 3",
		"/hutong/exchange/4": "only version 4 of this protocol, but this node uses version 3",
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, shanghai, zhejiang)
			for _, code := range w.provinces {
				w.at[code].addHost()
			}

			// A host's identify service learns of protocols in a goroutine. It must have subscribed before
			// the handler is set, and have noted the handler before a peer asks.
			synctest.Wait()
			w.at[zhejiang].neverRespondTo(wire.Protocol{ID: served})
			synctest.Wait()
			w.linkAll()
			w.at[shanghai].start()
			advanceClock(time.Second)

			err := w.at[shanghai].node.net.WithStream(
				t.Context(),
				w.at[zhejiang].id,
				wire.ExchangeProtocol,
				func(network.Stream) error { return nil },
			)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("WithStream(a peer that serves %s) = %v, want %q", served, err, want)
			}
		})
	}
}
