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

// publishAddressesTo gives provinces a new national list with the addresses at which the nodes
// listen.
func (w *world) publishAddressesTo(at ...trust.Province) {
	w.t.Helper()
	raw := w.signNextNational(func(l *national.List) {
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

// waitForLatestHeadOf waits in real time until c has the latest head of a province.
func (c *cluster) waitForLatestHeadOf(province trust.Province) {
	c.w.t.Helper()
	waitFor(c.w.t, "head of "+string(province)+" at "+string(c.code), func() bool {
		want := c.w.at[province].stateOf(province)
		got := c.reg.View().Provinces[province]
		return got.Head != nil && got.Head.Digest == want.Head.Digest
	})
}

// A peer that moved is reached at its new address once a list names it, without a restart, and no
// longer at the old one.
func TestMovedPeerIsDialled(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	w.at[shanghai].exchangeInterval = time.Hour // so that only a push delivers the head
	w.at[shanghai].startTCP(nil)
	w.at[zhejiang].startTCP(nil)
	w.publishAddressesTo(shanghai, zhejiang)
	w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
	w.at[zhejiang].waitForLatestHeadOf(shanghai)
	oldAddr := w.at[zhejiang].host.Addrs()[0]
	w.at[zhejiang].close()
	w.at[zhejiang].reg.setLeading(false) // a follower does not dial
	w.at[zhejiang].startTCP(nil)
	w.at[shanghai].reg.appendAndSignHead(smallLeafAt(1))
	waitFor(t, "a failed push", func() bool {
		return w.at[shanghai].counterValue("pushes_total", "answer=unanswered") > 0
	})
	w.publishAddressesTo(shanghai, zhejiang)
	w.at[shanghai].reg.appendAndSignHead(smallLeafAt(2))
	w.at[zhejiang].waitForLatestHeadOf(shanghai)
	for _, addr := range w.at[shanghai].host.Peerstore().Addrs(w.at[zhejiang].id) {
		if addr.Equal(oldAddr) {
			t.Errorf("%s is still known at %s, where it was before", zhejiang, oldAddr)
		}
	}
}

// A flood of silent connections from an unlisted address is bounded and counted. A listed province
// can still connect.
func TestFloodOverTCP(t *testing.T) {
	w := newWorld(t, shanghai, zhejiang)
	w.at[shanghai].startTCP(func(cfg *Config) { cfg.limitLoopback = true })
	w.at[zhejiang].startTCP(nil)
	_, port, err := net.SplitHostPort(tcpAddr(t, w.at[shanghai]))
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

	rejectedCount := func() int {
		return w.at[shanghai].counterValue("rejected_total", "reason=address-busy") +
			w.at[shanghai].counterValue("rejected_total", "reason=address-rate")
	}

	want := 300 - 24 // the pending handshakes that one unlisted address may have
	waitFor(t, "the flood's refusals", func() bool { return rejectedCount() >= want })
	w.publishAddressesTo(shanghai, zhejiang)
	w.at[zhejiang].reg.appendAndSignHead(smallLeafAt(0))
	w.at[shanghai].waitForLatestHeadOf(zhejiang)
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
	w := newWorld(t, shanghai, zhejiang)
	w.at[shanghai].startTCP(func(cfg *Config) { cfg.AllowedRanges = parsePrefixes("10.0.0.0/8") })

	// This host has Zhejiang's identity, and dials from the loopback address.
	h := newBareHost(t, string(zhejiang), w.at[shanghai])
	h.Peerstore().AddAddrs(w.at[shanghai].id, w.at[shanghai].host.Addrs(), peerstore.PermanentAddrTTL)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()

	if _, err := h.NewStream(ctx, w.at[shanghai].id, wire.NationalProtocol.ID); err == nil {
		t.Error("a stream from outside the ranges = nil, want an error")
	}

	waitFor(t, "the refusal in the metrics", func() bool {
		return w.at[shanghai].counterValue("rejected_total", "reason=address") > 0
	})
}
