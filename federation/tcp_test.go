//go:build integration

package federation

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// testTimeout ends a wait that would never succeed. It is long, so that a busy machine does not
// reach it.
const testTimeout = 2 * time.Minute

// waitFor waits for a condition in real time.
func waitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(testTimeout)
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v", what, testTimeout)
		}

		time.Sleep(5 * time.Millisecond)
	}
}

// Over real TCP, a head spreads, an unlisted peer gets nothing, and a suspended province is
// disconnected.
func TestOverTCP(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	for _, code := range w.provinces {
		c := w.at[code]
		cfg := c.config()
		node, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}

		c.node = node
		c.host = node.net.Host()
		c.run()
	}

	// The list names where the nodes really listen.
	second := w.signNextNational(func(l *national.List) {
		for i := range l.Provinces {
			c := w.at[l.Provinces[i].Code]
			l.Provinces[i].Peers = []national.Peer{{ID: c.id.String(), Addrs: c.node.Addrs()}}
		}
	})

	acceptEverywhere := func(raw []byte) {
		for _, code := range w.provinces {
			if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
				t.Fatal(err)
			}
		}
	}

	acceptEverywhere(second)
	w.at[shanghai].reg.appendAndSignHead(newLeafAt(0, payloadBytes(1000)), newLeafAt(1, payloadBytes(1000)))
	hasHead := func() bool {
		p := w.at[zhejiang].stateOf(shanghai)
		return p.Head != nil && p.Log.Size == 2
	}

	waitFor(t, "head of 310000 at 330000", hasHead)
	w.at[zhejiang].assertHasLatestHeadOf(shanghai)

	for _, id := range w.at[shanghai].host.Mux().Protocols() {
		if !strings.HasPrefix(string(id), "/hutong/") && !strings.HasPrefix(string(id), "/ipfs/id/") {
			t.Errorf("node serves %s, want nothing but its own protocols and identify", id)
		}
	}

	assertUnlistedPeerGetsNothing(t, w.at[shanghai])

	acceptEverywhere(w.signNextNational(suspend(zhejiang)))
	waitFor(t, "disconnection", func() bool { return !w.at[shanghai].node.net.IsConnected(w.at[zhejiang].id) })
	_, err := w.at[zhejiang].node.exchanger.exchangeWith(t.Context(), w.at[shanghai].id)
	if err == nil {
		t.Error("exchange of a suspended province = nil, want an error")
	}
}

// newBareHost returns a TCP host that serves no protocols and can dial c.
func newBareHost(t *testing.T, name string, c *cluster) host.Host {
	t.Helper()
	net := must(transport.Open(transport.Config{
		Identity:   identityOf(name),
		Listen:     "127.0.0.1:0",
		Registerer: prometheus.NewRegistry(),
		Logger:     slog.New(slog.DiscardHandler),
		OnReject:   func(string) {},
	}))
	t.Cleanup(func() { _ = net.Close() })
	net.SetAdmittedPeers(&admission.PeerSet{
		Peers: map[peer.ID]*admission.Peer{c.id: {Provinces: []trust.Province{c.code}, Addrs: c.host.Addrs()}},
	})
	return net.Host()
}

func assertUnlistedPeerGetsNothing(t *testing.T, c *cluster) {
	t.Helper()
	h := newBareHost(t, "tcp stranger", c)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	before := c.counterValue("rejected_total", "reason=not-admitted")
	s, err := h.NewStream(ctx, c.id, wire.NationalProtocol.ID)
	if err == nil {
		_ = wire.Write(s, &wire.NationalRequest{From: 1})
		got, err := io.ReadAll(s)
		if len(got) > 0 || err == nil {
			t.Errorf("stranger over TCP got %d bytes, %v; want none and an error", len(got), err)
		}
	}

	waitFor(t, "the stranger's refusal in the metrics", func() bool {
		return c.counterValue("rejected_total", "reason=not-admitted") > before
	})

	if slices.Contains(c.host.Network().Peers(), h.ID()) {
		t.Error("stranger is connected over TCP")
	}
}

func TestPortInUse(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	cfg := w.at[shanghai].config()
	cfg.Logger = slog.New(slog.DiscardHandler)
	first, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()

	second := w.at[zhejiang].config()
	second.Listen = tcpAddr(t, &cluster{host: first.net.Host()})
	if node, err := New(second); err == nil {
		node.Close()
		t.Errorf("New on %v, which is in use, = nil, want an error", second.Listen)
	} else if !strings.Contains(err.Error(), "listening on") {
		t.Errorf("New on a port in use = %v, want an error that names the addresses", err)
	}
}
