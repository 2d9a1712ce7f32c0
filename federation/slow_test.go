package federation

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// writeSlowly writes a frame, with a pause before each progress.Step bytes except the first.
func writeSlowly(ctx context.Context, s network.Stream, msg wire.Message, pause time.Duration) error {
	var frame bytes.Buffer
	if err := wire.Write(&frame, msg); err != nil {
		return err
	}

	for {
		if _, err := s.Write(frame.Next(progress.Step)); err != nil || frame.Len() == 0 {
			return err
		}

		if err := delay.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// serveLogSlowly makes a running node serve the log of truth just fast enough to avoid the timeout. It
// returns the number of requests.
func (c *cluster) serveLogSlowly(truth *fakeRegistry) *atomic.Int32 {
	requestCount := new(atomic.Int32)
	c.node.net.Serve(wire.LogProtocol, func(ctx context.Context, from transport.Caller, s network.Stream) error {
		var request wire.LogRequest
		if err := wire.Read(s, from.Scope, &request); err != nil {
			return err
		}

		requestCount.Add(1)
		return writeSlowly(ctx, s, truth.honestLogResponse(&request), wire.LogProtocol.Timeout-time.Second)
	})

	return requestCount
}

// startWithRelays starts four provinces that do not push. Guangdong and Sichuan have Shanghai's
// log. Zhejiang does not have the log, and is not connected to Shanghai.
func startWithRelays(t *testing.T, leaves [][]byte) *world {
	w := newWorld(t, shanghai, zhejiang, guangdong, sichuan)
	w.at[shanghai].reg.appendAndSignHead(leaves...)
	for _, c := range w.at {
		c.reg.setLeading(false)
	}

	w.startAll()
	for _, relay := range []trust.Province{guangdong, sichuan} {
		<-w.at[relay].node.receiveRelayed(w.at[shanghai].id, w.at[shanghai].stateOf(shanghai).Head.Raw).done
	}

	w.disconnect(shanghai, zhejiang)
	return w
}

// relayHeadToZhejiang gives Zhejiang the head of Shanghai, as if Guangdong had relayed it.
func (w *world) relayHeadToZhejiang() *headCandidate {
	return w.at[zhejiang].node.receiveRelayed(w.at[guangdong].id, w.at[guangdong].stateOf(shanghai).Head.Raw)
}

// A node that has not yet tried to reach a province asks that province before a relay. Zhejiang is
// not connected to Shanghai, and Guangdong is the relay.
func TestUntriedProvinceComesBeforeRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithRelays(t, newLeaves(1, payloadBytes(10)))
		node := w.at[zhejiang].node
		if got := node.net.FetchSourcesFor(shanghai, w.at[guangdong].id)[0]; got != w.at[shanghai].id {
			t.Errorf("first source = %s, want the province's own peer", got)
		}

		node.assumeUnreachable(shanghai)
		if got := node.net.FetchSourcesFor(shanghai, w.at[guangdong].id)[0]; got != w.at[guangdong].id {
			t.Errorf("first source after a failure = %s, want the relay", got)
		}
	})
}

// Zhejiang is cut off from Shanghai, and fetches Shanghai's log from a very slow relay, Guangdong.
// Once Shanghai can push again, Zhejiang catches up at once.
func TestPushInterruptsTricklingRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithRelays(t, newLeaves(16, payloadBytes(100<<10)))
		w.at[guangdong].serveLogSlowly(w.at[shanghai].reg)
		w.relayHeadToZhejiang()
		advanceClock(time.Minute)
		w.at[zhejiang].assertHasNoHeadOf(shanghai)

		w.linkAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(16))
		w.at[shanghai].reg.setLeading(true)
		advanceClock(time.Second)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// Pushes of a province that cannot serve its log must not stop a slow relay from finishing.
// Zhejiang starts cut off from Shanghai, whose log Guangdong and Sichuan have.
func TestFailingProvinceDoesNotInterruptRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithRelays(t, newLeaves(2, payloadBytes(70<<10)))
		for _, relay := range []trust.Province{guangdong, sichuan} {
			w.at[relay].serveLogSlowly(w.at[shanghai].reg)
		}

		w.at[shanghai].node.net.Serve(wire.LogProtocol, func(context.Context, transport.Caller, network.Stream) error {
			return errors.New("the disk has failed")
		})

		cand := w.relayHeadToZhejiang()
		advanceClock(time.Second)
		w.linkAll()
		for range 20 {
			_, _ = w.at[shanghai].sendRaw(w.at[zhejiang], wire.HeadProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.Push{Head: cand.head.Raw})
			})

			if w.at[zhejiang].node.exchanger.fetcher.hasHead(cand.head) {
				return
			}
		}

		t.Error("the head was never accepted")
	})
}

// A response that takes many timeouts is accepted, but the next subtree comes from a different
// relay. Zhejiang is cut off from Shanghai, and asks Guangdong before Sichuan.
func TestSlowRelayIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWithRelays(t, newLeaves(7, payloadBytes(100<<10))) // three subtrees
		requestCount := w.at[guangdong].serveLogSlowly(w.at[shanghai].reg)
		<-w.relayHeadToZhejiang().done
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
		if got := requestCount.Load(); got != 1 {
			t.Errorf("the slow relay got %d requests, want 1", got)
		}

		got := w.at[zhejiang].counterValue("fetched_bytes_total", "kind=log")
		if want := totalBytes(w.at[shanghai].reg.leaves[shanghai]); got != want {
			t.Errorf("fetched %d bytes of leaves, want %d", got, want)
		}
	})
}

// A relay that needs longer than its turn for one response is left. If all relays are that slow,
// the turns grow until one of them finishes. Zhejiang is cut off from Shanghai, and asks Guangdong
// before Sichuan.
func TestRelayTurnsGrow(t *testing.T) {
	for name, test := range map[string]struct {
		slowRelays []trust.Province
		within     time.Duration
	}{
		"one slow relay":   {[]trust.Province{guangdong}, firstRelayTurn + time.Minute},
		"only slow relays": {[]trust.Province{guangdong, sichuan}, 4 * firstRelayTurn},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The log is one subtree, which trickles for over 9 minutes.
				w := startWithRelays(t, newLeaves(16, payloadBytes(120<<10)))
				for _, relay := range test.slowRelays {
					w.at[relay].serveLogSlowly(w.at[shanghai].reg)
				}

				w.relayHeadToZhejiang()
				advanceClock(test.within)
				w.at[zhejiang].assertHasLatestHeadOf(shanghai)
			})
		})
	}
}

// While one peer trickles an exchange, the periodic exchanges with other provinces continue.
func TestTricklingExchangeDelaysNoOtherProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].reg.setLeading(false)
		w.at[guangdong].reg.setLeading(false)
		w.startAll()
		response := &wire.ExchangeResponse{Heads: slices.Repeat([][]byte{make([]byte, 40<<10)}, 25)}
		trickle := func(ctx context.Context, from transport.Caller, s network.Stream) error {
			if err := wire.Read(s, from.Scope, new(wire.Summary)); err != nil {
				return err
			}

			return writeSlowly(ctx, s, response, wire.ExchangeProtocol.Timeout-time.Second)
		}

		w.at[guangdong].node.net.Serve(wire.ExchangeProtocol, trickle)
		advanceClock(2 * DefaultExchangeInterval)
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(2 * DefaultExchangeInterval)
		w.at[zhejiang].assertHasLatestHeadOf(shanghai)
	})
}

// A query has a fixed timeout. Other streams may last as long as they make progress.
func TestOnlyQueriesHaveATotalTimeout(t *testing.T) {
	for proto, wantErr := range map[wire.Protocol]bool{wire.QueryProtocol: true, wire.EvidenceProtocol: false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, shanghai, zhejiang)
			w.startAll()
			responder := w.at[shanghai].node.net
			responder.Serve(proto, func(ctx context.Context, from transport.Caller, s network.Stream) error {
				if err := wire.Read(s, from.Scope, new(wire.Offer)); err != nil {
					return err
				}

				return writeSlowly(ctx, s, &wire.EvidenceResponse{File: make([]byte, 10*progress.Step)}, 5*time.Second)
			})

			advanceClock(time.Second)
			requester := w.at[zhejiang].node.net
			err := requester.Request(t.Context(), w.at[shanghai].id, proto, new(wire.Offer), new(wire.EvidenceResponse))
			if (err != nil) != wantErr {
				t.Errorf("a response of %s over 50 s: error = %v, want an error: %t", proto.ID, err, wantErr)
			}
		})
	}
}

// A node without a national list keeps the connection of an unlisted peer only while that peer's
// offer makes progress.
func TestUnlistedConnectionLastsWhileItProgresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		newNode := w.at[zhejiang]
		newNode.reg.clearAndPinTo(w.National())
		newNode.start()
		stranger := w.addUnlistedHost("stranger")
		w.linkAll()
		var writeErr error
		_, _ = stranger.sendRaw(newNode, wire.OfferProtocol, func(s network.Stream) {
			_ = wire.Write(s, &wire.Offer{Sequence: 1})
			_ = wire.Read(s, s.Scope(), new(wire.Offer))
			lists := &wire.NationalResponse{Lists: [][]byte{make([]byte, 5*progress.Step)}}
			writeErr = writeSlowly(t.Context(), s, lists, wire.OfferProtocol.Timeout-time.Second)
		})

		got := newNode.counterValue("fetched_bytes_total", "kind=national")
		if writeErr != nil || got != 5*progress.Step {
			t.Errorf("a slow offer delivered %d bytes, %v; want %d", got, writeErr, 5*progress.Step)
		}

		advanceClock(wire.OfferProtocol.Timeout + 2*sweepInterval)
		if newNode.node.net.IsConnected(stranger.id) {
			t.Error("the idle connection is still open")
		}
	})
}

// signListWithAnchors publishes a list that is too large to attach to a push.
func (c *cluster) signListWithAnchors(anchorCount int) {
	c.reg.signNextList(func(l *list.List) {
		l.Anchors = nil
		for i := range anchorCount {
			l.Anchors = append(l.Anchors, newPaddingAnchor(i))
		}
	})
}

// A blockingStore holds up the loading of one province's lists, and counts those loads.
type blockingStore struct {
	Store
	blockedProvince trust.Province
	releaseCh       chan struct{}
	blockedLoads    atomic.Int32
}

func (s *blockingStore) CompressedList(province trust.Province, digest trust.Digest) ([]byte, error) {
	if province == s.blockedProvince && !digest.IsZero() {
		s.blockedLoads.Add(1)
		<-s.releaseCh
	}

	return s.Store.CompressedList(province, digest)
}

// Loading Guangdong's lists blocks. Requests for the same patch share one load, a requester's
// second patch waits for its first, and an unrelated request is still served.
func TestPatcherSharesWorkAndIsolatesProvinces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newWorld(t, shanghai).at[shanghai].reg
		store := &blockingStore{Store: reg, blockedProvince: guangdong, releaseCh: make(chan struct{})}
		defer close(store.releaseCh)

		patcher := newListPatcher(store)
		for _, request := range []struct {
			requester trust.Province
			digest    trust.Digest
		}{{guangdong, trust.Digest{1}}, {sichuan, trust.Digest{1}}, {guangdong, trust.Digest{2}}} {
			listRequest := &wire.ListRequest{Province: guangdong, Digest: request.digest}
			go func() { _, _ = patcher.patchFor(t.Context(), request.requester, listRequest) }()
			advanceClock(0) // until the request blocks
		}

		if got := store.blockedLoads.Load(); got != 1 {
			t.Errorf("%d lists are being loaded, want 1: one request shares it, and one waits for its turn", got)
		}

		request := &wire.ListRequest{Province: shanghai, Digest: reg.View().Provinces[shanghai].List.Digest}
		if patch, err := patcher.patchFor(t.Context(), zhejiang, request); err != nil || len(patch.raw) == 0 {
			t.Errorf("patchFor() of another province = %d bytes, %v; want a patch", len(patch.raw), err)
		}
	})
}

func TestPatcherWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newWorld(t, shanghai).at[shanghai].reg
		patcher := newListPatcher(reg)
		patcher.memory.TryAcquire(maxPatchingBytes) // as if other provinces were getting large lists

		var isDone atomic.Bool
		go func() {
			request := &wire.ListRequest{Province: shanghai, Digest: reg.View().Provinces[shanghai].List.Digest}
			_, err := patcher.patchFor(t.Context(), zhejiang, request)
			isDone.Store(err == nil)
		}()

		advanceClock(time.Second)
		if isDone.Load() {
			t.Error("a patch was made beyond the memory limit")
		}

		patcher.memory.Release(maxPatchingBytes)
		advanceClock(time.Second)
		if !isDone.Load() {
			t.Error("no patch was made after the memory became free")
		}
	})
}

// The source charges the whole list for a tiny patch. The list exceeds the 100 KiB that are left of
// the budget, so the second request fails.
func TestPatchIsChargedAsWholeList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang)
		w.at[shanghai].signListWithAnchors(200)
		w.at[shanghai].reg.setLeading(false)
		w.at[zhejiang].reg.setLeading(false)
		w.startAll()
		source := w.at[shanghai].node.net
		const burstBytes = 960 << 20
		account := source.AdmittedSet().Peers[w.at[zhejiang].id].Account
		source.ChargeBytes(transport.Caller{ID: w.at[zhejiang].id, Account: account}, burstBytes-100<<10)

		digest := w.at[shanghai].stateOf(shanghai).List.Digest
		request := &wire.ListRequest{Province: shanghai, Digest: digest, Base: digest}
		for i, wantErr := range []bool{false, true} {
			requester := w.at[zhejiang].node.net
			err := requester.Request(t.Context(), w.at[shanghai].id, wire.ListProtocol, request, new(wire.ListResponse))
			if (err != nil) != wantErr {
				t.Errorf("request %d with 100 KiB of budget left: error = %v, want an error: %t", i+1, err, wantErr)
			}
		}
	})
}
