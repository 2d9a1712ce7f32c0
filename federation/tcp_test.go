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

// eventually waits for a condition in real time.
func eventually(t *testing.T, what string, condition func() bool) {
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
	w := newWorld(t, sh, zj)
	for _, code := range w.order {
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
	second := w.publishNational(func(l *national.List) {
		for i := range l.Provinces {
			c := w.at[l.Provinces[i].Code]
			l.Provinces[i].Peers = []national.Peer{{ID: c.id.String(), Addrs: c.node.Addrs()}}
		}
	})

	accept := func(raw []byte) {
		for _, code := range w.order {
			if err := w.at[code].reg.AcceptNationalLists(t.Context(), [][]byte{raw}); err != nil {
				t.Fatal(err)
			}
		}
	}

	accept(second)
	w.at[sh].reg.signHead(leaf(0, 1000), leaf(1, 1000))
	holds := func() bool {
		p := w.at[zj].reg.View().Provinces[sh]
		return p.Head != nil && p.Log.Size == 2
	}

	eventually(t, "head of 310000 at 330000", holds)
	w.holds(zj, sh)

	for _, id := range w.at[sh].host.Mux().Protocols() {
		if !strings.HasPrefix(string(id), "/hutong/") && !strings.HasPrefix(string(id), "/ipfs/id/") {
			t.Errorf("node serves %s, want nothing but its own protocols and identify", id)
		}
	}

	unlistedGetsNothing(t, w.at[sh])

	accept(w.publishNational(suspend(zj)))
	eventually(t, "disconnection", func() bool { return !w.at[sh].node.net.IsConnected(w.at[zj].id) })
	_, err := w.at[zj].node.exchanger.exchangeWith(t.Context(), w.at[sh].id)
	if err == nil {
		t.Error("exchange of a suspended province = nil, want an error")
	}
}

// bareHost returns a TCP host that serves no protocols and can dial c.
func bareHost(t *testing.T, name string, c *cluster) host.Host {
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

func unlistedGetsNothing(t *testing.T, c *cluster) {
	t.Helper()
	h := bareHost(t, "tcp stranger", c)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	before := c.counted("rejected_total", "reason=not-admitted")
	s, err := h.NewStream(ctx, c.id, wire.NationalProtocol.ID)
	if err == nil {
		_ = wire.Write(s, &wire.NationalRequest{From: 1})
		got, err := io.ReadAll(s)
		if len(got) > 0 || err == nil {
			t.Errorf("stranger over TCP got %d bytes, %v; want none and an error", len(got), err)
		}
	}

	eventually(t, "the stranger's refusal in the metrics", func() bool {
		return c.counted("rejected_total", "reason=not-admitted") > before
	})

	if slices.Contains(c.host.Network().Peers(), h.ID()) {
		t.Error("stranger is connected over TCP")
	}
}

func TestPortInUse(t *testing.T) {
	w := newWorld(t, sh, zj)
	cfg := w.at[sh].config()
	cfg.Logger = slog.New(slog.DiscardHandler)
	first, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()

	second := w.at[zj].config()
	second.Listen = tcpAddr(t, &cluster{host: first.net.Host()})
	if node, err := New(second); err == nil {
		node.Close()
		t.Errorf("New on %v, which is in use, = nil, want an error", second.Listen)
	} else if !strings.Contains(err.Error(), "listening on") {
		t.Errorf("New on a port in use = %v, want an error that names the addresses", err)
	}
}
