//go:build integration

package federation

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// treeProvinces are in the order of the first one's tree. Numbers 1 to 3 are the origin's children,
// 4 to 6 are those of number 1, and number 13 is the child of number 4.
var treeProvinces = []trust.Province{
	"110000", "120000", "130000", "140000", "150000", "210000", "220000",
	"230000", "310000", "320000", "330000", "340000", "350000", "360000",
}

// oneWayLatency is the latency of every link of a relayWorld.
const oneWayLatency = 30 * time.Millisecond

// A relayWorld is a world of treeProvinces. Its nodes exchange only when they start, so every later
// head arrives by push.
type relayWorld struct {
	*world
	origin *cluster
	relay  *cluster // number 1, which has three children and a grandchild
}

func newRelayWorld(t *testing.T) *relayWorld {
	w := newWorld(t, treeProvinces...)
	w.network.SetLinkDefaults(mocknet.LinkOptions{Latency: oneWayLatency})
	for _, c := range w.at {
		c.exchangeInterval = 24 * time.Hour
	}

	return &relayWorld{world: w, origin: w.at[treeProvinces[0]], relay: w.at[treeProvinces[1]]}
}

// start starts all nodes, and waits until they have the origin's first head.
func (w *relayWorld) start() {
	w.origin.reg.appendAndSignHead()
	w.startAll()
	advanceClock(10 * time.Second)
}

// appendLeaf makes the origin log one leaf and sign a head.
func (w *relayWorld) appendLeaf(size payloadBytes) {
	w.origin.reg.appendAndSignHead(newLeafAt(w.origin.stateOf(w.origin.code).Log.Size, size))
}

// appendBulk logs a leaf that is too large to go straight to every province. The origin's own
// children get it with the push, so the origin serves no request if all relays work.
func (w *relayWorld) appendBulk() { w.appendLeaf(payloadBytes(2 * maxDirectBytes)) }

func (w *relayWorld) appendRevocation() { w.appendLeaf(payloadBytes(200)) }

// waitForLog returns the fake time until all provinces but the ignored ones have the origin's log.
func (w *relayWorld) waitForLog(ignored ...trust.Province) time.Duration {
	w.t.Helper()
	startedAt := time.Now()
	want := w.origin.stateOf(w.origin.code).Log
	for _, code := range w.provinces {
		for !slices.Contains(ignored, code) && w.at[code].stateOf(w.origin.code).Log != want {
			if time.Since(startedAt) > time.Minute {
				w.t.Fatalf("%s does not have the origin's log after a minute", code)
			}

			advanceClock(10 * time.Millisecond)
		}
	}

	return time.Since(startedAt)
}

// loadBatches logs one batch after another, and returns the fake time for which it waited for the
// provinces other than w.relay. After each batch it pauses, so that a slow relay can catch up.
func (w *relayWorld) loadBatches(count int) (waited time.Duration) {
	for range count {
		w.appendBulk()
		waited += w.waitForLog(w.relay.code)
		advanceClock(5 * time.Second)
	}

	return waited
}

func (c *cluster) assertServedLeaves(want int) {
	c.w.t.Helper()
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()

	if got := c.reg.servedLeafCount; got != want {
		c.w.t.Errorf("%s served %d leaves, want %d", c.code, got, want)
	}
}

// delayAccepting makes the province take d to accept each head.
func (c *cluster) delayAccepting(d time.Duration) {
	c.reg.mu.Lock()
	defer c.reg.mu.Unlock()
	c.reg.beforeAccept = func(ctx context.Context, _ registry.Update) error { return delay.Sleep(ctx, d) }
}

// serveLogWith makes a running node pass each honest log response through change, after a pause.
func (c *cluster) serveLogWith(pause time.Duration, change func(*wire.LogResponse)) {
	respond := func(ctx context.Context, _ transport.Caller, request *wire.LogRequest) (wire.Message, error) {
		response := c.reg.honestLogResponse(request).(*wire.LogResponse)
		change(response)
		return response, delay.Sleep(ctx, pause)
	}
	transport.Handle(c.node.net, wire.LogProtocol, respond)
}

// The heads follow each other faster than they travel, so the relays are at different heads.
func TestBulkLoadTravelsDownTheTree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()

		const batchCount = 20
		for range batchCount {
			w.appendLeaf(payloadBytes(maxDirectBytes + 1))
			advanceClock(40 * time.Millisecond)
		}

		w.waitForLog()
		w.origin.assertServedLeaves(0)
		w.relay.assertServedLeaves(3 * batchCount)
		w.at[treeProvinces[4]].assertServedLeaves(batchCount)
		w.at[treeProvinces[13]].assertServedLeaves(0)
	})
}

func TestRevocationDoesNotWaitForRelay(t *testing.T) {
	cases := map[string]func(w *relayWorld){
		"on a quiet network": func(*relayWorld) {},
		"between two batches of a load": func(w *relayWorld) {
			w.loadBatches(1)
		},
		"from a leader that does not know what the others have": func(w *relayWorld) {
			w.loadBatches(1)
			w.origin.node.pusher.resetTargets()
			w.origin.node.pusher.mu.Lock()
			defer w.origin.node.pusher.mu.Unlock()

			for _, target := range w.origin.node.pusher.targets {
				target.estimate = targetStateEstimate{}
				target.relay.confirmedHead = nil
			}
		},
	}
	for name, prepare := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newRelayWorld(t)
				w.start()
				prepare(w)

				w.relay.delayAccepting(time.Hour)
				w.relay.serveLogWith(time.Hour, func(*wire.LogResponse) {})
				w.appendRevocation()
				advanceClock(time.Second)
				for _, code := range treeProvinces[2:] {
					w.at[code].assertHasLatestHeadOf(w.origin.code)
				}
			})
		})
	}
}

// The relay confirms the batch, but hangs on the revocation that was logged right after it. Its
// children get the batch from the relay, and the revocation from the origin.
func TestRevocationFollowsBulkDirectly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.relay.reg.beforeAccept = func(ctx context.Context, u registry.Update) error {
			if u.FirstLeafIndex == 0 {
				return nil
			}

			return delay.Sleep(ctx, time.Hour)
		}
		w.start()

		w.appendBulk()
		advanceClock(time.Millisecond)
		w.appendRevocation()
		advanceClock(2 * time.Second)
		for _, code := range treeProvinces[2:] {
			w.at[code].assertHasLatestHeadOf(w.origin.code)
		}

		w.origin.assertServedLeaves(0)
		w.relay.assertServedLeaves(3)
	})
}

func TestBadRelayDelaysLoadByTenSecondsAtMost(t *testing.T) {
	keep := func(*wire.LogResponse) {}
	cases := map[string]func(w *relayWorld){
		"is down": func(w *relayWorld) {
			for _, code := range slices.Concat(treeProvinces[:1], treeProvinces[2:]) {
				w.disconnect(w.relay.code, code)
			}
		},
		"never confirms":  func(w *relayWorld) { w.relay.delayAccepting(time.Hour) },
		"confirms slowly": func(w *relayWorld) { w.relay.delayAccepting(3 * time.Second) },
		"never serves":    func(w *relayWorld) { w.relay.serveLogWith(time.Hour, keep) },
		"serves slowly":   func(w *relayWorld) { w.relay.serveLogWith(2*time.Second, keep) },
		"confirms slowly and serves slowly": func(w *relayWorld) {
			w.relay.delayAccepting(3500 * time.Millisecond)
			w.relay.serveLogWith(3*time.Second, keep)
		},
		"confirms what it does not have": func(w *relayWorld) {
			confirm := func(context.Context, transport.Caller, *wire.Push) (wire.Message, error) {
				return &wire.PushResponse{Outcome: wire.OutcomeAccepted}, nil
			}
			transport.Handle(w.relay.node.net, wire.HeadProtocol, confirm)
		},
		"is slow to say that it has nothing": func(w *relayWorld) {
			w.relay.serveLogWith(3*time.Second, func(r *wire.LogResponse) { *r = wire.LogResponse{} })
		},
	}

	const batchCount = 12
	var normalTime time.Duration
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		normalTime = w.loadBatches(batchCount)
	})

	for name, breakRelay := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newRelayWorld(t)
				w.start()
				breakRelay(w)

				if got := w.loadBatches(batchCount) - normalTime; got > 10*time.Second {
					t.Errorf("the relay delayed the load by %v of fake time, want at most 10s", got)
				}
			})
		})
	}
}

func TestWrongLeavesOfRelayAreFetchedElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		w.relay.serveLogWith(0, func(r *wire.LogResponse) { r.Leaves = [][]byte{smallLeafAt(0)} })

		w.loadBatches(4)
		w.relay.assertServedLeaves(3) // each child asked only once
		w.origin.assertServedLeaves(3 * 4)
		if !w.at[treeProvinces[4]].node.net.IsBlamed(w.relay.id) {
			t.Errorf("the child does not blame the relay")
		}
	})
}

// Number 4 is late with the first batch, because it waits for its hung parent. It must not be lost
// as a relay for that.
func TestChildOfHungRelayKeepsRelaying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		w.relay.delayAccepting(time.Hour)
		w.relay.serveLogWith(time.Hour, func(*wire.LogResponse) {})
		w.loadBatches(2)

		child := w.at[treeProvinces[4]]
		child.reg.mu.Lock()
		child.reg.servedLeafCount = 0
		child.reg.mu.Unlock()

		w.loadBatches(4)
		child.assertServedLeaves(4)
	})
}

func TestSlowRelayIsSkippedOnASlowNetwork(t *testing.T) {
	loadTime := func(relayDelay time.Duration) (waited time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			w := newRelayWorld(t)
			w.start()
			for _, c := range w.at {
				c.delayAccepting(2500 * time.Millisecond)
			}

			w.relay.delayAccepting(relayDelay)
			waited = w.loadBatches(12)
		})

		return waited
	}

	if got := loadTime(9*time.Second) - loadTime(2500*time.Millisecond); got > 10*time.Second {
		t.Errorf("the relay delayed the load by %v of fake time, want at most 10s", got)
	}
}

func TestSkippedRelayServesTheNextLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		w.relay.delayAccepting(8 * time.Second)
		w.loadBatches(1)
		w.origin.assertServedLeaves(3)

		w.relay.delayAccepting(time.Second / 2)
		advanceClock(2 * loadGap)
		w.loadBatches(1)
		w.origin.assertServedLeaves(3)
		w.relay.assertServedLeaves(3)
	})
}

// Large batches or busy machines slow all provinces down. Skipping the relays would make it worse.
func TestEquallySlowRelaysAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		for _, c := range w.at {
			c.delayAccepting(2500 * time.Millisecond)
		}

		w.loadBatches(8)
		w.origin.assertServedLeaves(0)
	})
}

func TestRelayWithJitterIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		for range 5 {
			w.relay.delayAccepting(2 * time.Second)
			w.relay.serveLogWith(1500*time.Millisecond, func(*wire.LogResponse) {})
			w.loadBatches(1)

			w.relay.delayAccepting(0)
			w.relay.serveLogWith(0, func(*wire.LogResponse) {})
			w.loadBatches(3)
		}

		w.origin.assertServedLeaves(0)
	})
}

// Only the origin knows that number 1 is suspended, so its tree differs from that of the others.
func TestRelayWithDifferentMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		view := *w.origin.reg.View()
		view.National = must(national.Read(w.signNextNational(suspend(w.relay.code))))
		w.origin.node.net.SetAdmittedPeers(admission.DerivePeerSet(&view, w.origin.code, w.origin.id))

		for range 3 {
			w.appendBulk()
			advanceClock(2 * time.Second)
			for _, code := range treeProvinces[2:] {
				w.at[code].assertHasLatestHeadOf(w.origin.code)
			}
		}
	})
}

// A followerRegistry shares its leader's state, but has not applied any leaves yet.
type followerRegistry struct{ *fakeRegistry }

func (followerRegistry) IsLeader() bool { return false }

func (followerRegistry) Subtree(trust.Province, uint64, uint, uint64, int) (*statuslog.Subtree, error) {
	return nil, nil
}

// addFollowers adds two nodes to the province's trust list, and starts them.
func (c *cluster) addFollowers() {
	for i := range 2 {
		follower := *c
		follower.identity = identityOf(fmt.Sprint(c.code, i))
		follower.id = must(peer.IDFromPublicKey(follower.identity.GetPublic()))
		follower.addr = fmt.Sprintf("/ip4/10.1.%s.%d/tcp/4001", c.code[:2], i+1)
		c.reg.signNextList(func(l *list.List) {
			l.Peers = append(l.Peers, national.Peer{ID: follower.id.String(), Addrs: []string{follower.addr}})
		})

		follower.addHost()
		cfg := follower.config()
		cfg.host = follower.host
		cfg.Registry = followerRegistry{c.reg}
		follower.node = must(New(cfg))
		follower.run()
	}

	c.reg.appendAndSignHead()
}

func TestRelayWithThreeNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		for _, code := range treeProvinces[1:] {
			w.at[code].addFollowers()
		}

		w.start()

		// The children last heard from the relay's followers, so they ask those first.
		for _, code := range treeProvinces[4:7] {
			net := w.at[code].node.net
			ids := net.PeersOf(w.relay.code)
			if len(ids) != 3 {
				t.Fatalf("%s knows %d nodes of the relay, want 3", code, len(ids))
			}

			net.UpdatePeerState(w.relay.id, func(p *transport.PeerState) { p.LastSuccessAt = time.Time{} })
		}

		w.loadBatches(3)
		w.origin.assertServedLeaves(0)
		w.relay.assertServedLeaves(3 * 3)
	})
}

// The origin's push of a head must not interrupt the fetch that an exchange has started for it.
func TestExchangedHeadIsFetchedFromItsSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRelayWorld(t)
		w.start()
		sender := w.at[treeProvinces[2]]
		sender.serveLogWith(time.Second, func(*wire.LogResponse) {})
		w.relay.delayAccepting(time.Second)

		w.appendBulk()
		advanceClock(time.Second / 2)
		child := w.at[treeProvinces[4]].node
		cand := &headCandidate{head: sender.stateOf(w.origin.code).Head, sender: sender.id}
		child.exchanger.receiver.checkAndEnqueue(t.Context(), cand)

		w.waitForLog()
		w.origin.assertServedLeaves(0)
		sender.assertServedLeaves(3 + 1)
	})
}
