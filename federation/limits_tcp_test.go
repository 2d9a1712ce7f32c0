//go:build integration

package federation

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/multiformats/go-multiaddr"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// startTCP starts c's node on a free port of loopback.
func (c *cluster) startTCP(change func(*Config)) {
	c.w.t.Helper()
	cfg := c.config()
	if change != nil {
		change(&cfg)
	}

	node, err := New(cfg)
	if err != nil {
		c.w.t.Fatal(err)
	}

	c.node = node
	c.host = node.net.Host()
	c.run()
}

// listAddresses publishes a national list that names where the nodes listen now, and has it
// accepted by those named.
func (w *world) listAddresses(at ...trust.Province) {
	w.t.Helper()
	raw := w.publishNational(func(l *national.List) {
		for i := range l.Provinces {
			if c := w.at[l.Provinces[i].Code]; c.node != nil {
				l.Provinces[i].Peers = []national.Peer{{ID: c.id.String(), Addrs: c.node.Addrs()}}
			}
		}
	})

	for _, code := range at {
		if err := w.at[code].reg.AcceptNationalLists(w.t.Context(), [][]byte{raw}); err != nil {
			w.t.Fatal(err)
		}
	}
}

// reaches waits until at holds of's newest head.
func (w *world) reaches(at, of trust.Province) {
	w.t.Helper()
	eventually(w.t, "head of "+string(of)+" at "+string(at), func() bool {
		want := w.at[of].reg.View().Provinces[of]
		got := w.at[at].reg.View().Provinces[of]
		return got.Head != nil && got.Head.Digest == want.Head.Digest
	})
}

// A peer that moved is reached at its new address once a list names it, without a restart, and no
// longer at the old one.
func TestMovedPeerIsDialled(t *testing.T) {
	w := newWorld(t, sh, zj)
	w.at[sh].exchange = time.Hour // the head shall come by a dial of sh's own
	w.at[sh].startTCP(nil)
	w.at[zj].startTCP(nil)
	w.listAddresses(sh, zj)
	w.at[sh].reg.signHead(leaf(0, 10))
	w.reaches(zj, sh)
	before := w.at[zj].host.Addrs()[0]
	w.at[zj].close()
	w.at[zj].reg.setLeading(false) // it does not call
	w.at[zj].startTCP(nil)
	w.at[sh].reg.signHead(leaf(1, 10))
	eventually(t, "a failed push", func() bool { return w.at[sh].counted("pushes_total", "answer=unanswered") > 0 })
	w.listAddresses(sh, zj)
	w.at[sh].reg.signHead(leaf(2, 10))
	w.reaches(zj, sh)
	for _, addr := range w.at[sh].host.Peerstore().Addrs(w.at[zj].id) {
		if addr.Equal(before) {
			t.Errorf("%s is still known at %s, where it was before", zj, before)
		}
	}
}

// A flood of silent connections from an unlisted address is bounded and counted. A listed province
// can still connect.
func TestFloodOverTCP(t *testing.T) {
	w := newWorld(t, sh, zj)
	w.at[sh].startTCP(func(cfg *Config) { cfg.limitLoopback = true })
	w.at[zj].startTCP(nil)
	_, port, err := net.SplitHostPort(tcpAddr(t, w.at[sh]))
	if err != nil {
		t.Fatal(err)
	}

	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}, Timeout: testTimeout}
	var flood []net.Conn
	defer func() {
		for _, c := range flood {
			_ = c.Close()
		}
	}()

	for range 300 {
		c, err := dialer.Dial("tcp", net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			t.Fatalf("dialling from 127.0.0.2: %v", err)
		}

		flood = append(flood, c)
	}

	refused := func() int {
		return w.at[sh].counted("rejected_total", "reason=address-busy") +
			w.at[sh].counted("rejected_total", "reason=address-rate")
	}

	want := 300 - 24 // the pending handshakes that one unlisted address may have
	eventually(t, "the flood's refusals", func() bool { return refused() >= want })
	w.listAddresses(sh, zj)
	w.at[zj].reg.signHead(leaf(0, 10))
	w.reaches(sh, zj)
}

func tcpAddr(t *testing.T, c *cluster) string {
	t.Helper()
	for _, a := range c.host.Addrs() {
		ip, err := a.ValueForProtocol(multiaddr.P_IP4)
		if err != nil {
			continue
		}

		port, err := a.ValueForProtocol(multiaddr.P_TCP)
		if err == nil {
			return net.JoinHostPort(ip, port)
		}
	}

	t.Fatal("node listens on no TCP address")
	return ""
}

// A listed peer outside the allowed ranges is rejected before the handshake.
func TestRangesOverTCP(t *testing.T) {
	w := newWorld(t, sh, zj)
	w.at[sh].startTCP(func(cfg *Config) { cfg.AllowedRanges = prefixes("10.0.0.0/8") })
	h := bareHost(t, string(zj), w.at[sh])
	h.Peerstore().AddAddrs(w.at[sh].id, w.at[sh].host.Addrs(), peerstore.PermanentAddrTTL)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	if _, err := h.NewStream(ctx, w.at[sh].id, wire.NationalProtocol.ID); err == nil {
		t.Error("a stream from outside the ranges = nil, want an error")
	}

	eventually(t, "the refusal in the metrics", func() bool {
		return w.at[sh].counted("rejected_total", "reason=address") > 0
	})
}
