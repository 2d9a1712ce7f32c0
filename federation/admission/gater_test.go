package admission

import (
	"net/netip"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

func TestGaterAdmitsOnlyListedPeers(t *testing.T) {
	listed := peer.ID("listed")
	addr := multiaddr.StringCast("/ip4/10.0.0.2/tcp/1")
	refused := 0
	g := NewGater(nil, func(string) { refused++ })
	if g.InterceptSecured(network.DirOutbound, listed, nil) {
		t.Error("a gate without an admission admits somebody")
	}

	g.Swap(&PeerSet{Peers: map[peer.ID]*Peer{listed: {Addrs: []multiaddr.Multiaddr{addr}}}})
	stranger := peer.ID("stranger")
	for _, test := range []struct {
		who  string
		id   peer.ID
		want bool
	}{{"an admitted peer", listed, true}, {"a stranger", stranger, false}} {
		if got := g.InterceptPeerDial(test.id); got != test.want {
			t.Errorf("InterceptPeerDial(%s) = %v, want %v", test.who, got, test.want)
		}

		if got := g.InterceptAddrDial(test.id, addr); got != test.want {
			t.Errorf("InterceptAddrDial(%s) = %v, want %v", test.who, got, test.want)
		}

		if got := g.InterceptSecured(network.DirInbound, test.id, nil); got != test.want {
			t.Errorf("InterceptSecured(%s) = %v, want %v", test.who, got, test.want)
		}

		if got, _ := g.InterceptUpgraded(fakeConn{id: test.id}); got != test.want {
			t.Errorf("InterceptUpgraded(%s) = %v, want %v", test.who, got, test.want)
		}
	}

	if refused != 1 {
		t.Errorf("strangers counted = %d, want 1", refused)
	}
}

// A peer is dialed only at its listed addresses.
func TestDialledWhereListed(t *testing.T) {
	id := peer.ID("x")
	parseAddrs := func(texts ...string) (all []multiaddr.Multiaddr) {
		for _, text := range texts {
			all = append(all, multiaddr.StringCast(text))
		}

		return all
	}

	for _, test := range []struct {
		listed []multiaddr.Multiaddr
		addr   string
		want   bool
	}{
		{parseAddrs("/ip4/10.0.0.1/tcp/1"), "/ip4/10.0.0.1/tcp/1", true},
		{parseAddrs("/ip4/10.0.0.1/tcp/1"), "/ip4/10.0.0.1/tcp/2", false},
		{parseAddrs("/ip4/10.0.0.1/tcp/1"), "/ip4/10.0.0.2/tcp/1", false},
		{parseAddrs("/ip4/10.0.0.1/tcp/1", "/ip6/fd00::1/tcp/9"), "/ip6/fd00::1/tcp/9", true},
		{parseAddrs("/dns/node.example/tcp/7"), "/ip4/10.0.0.9/tcp/7", true}, // the resolved name
		{parseAddrs("/dns/node.example/tcp/7"), "/ip4/10.0.0.9/tcp/8", false},
		{nil, "/ip4/10.0.0.1/tcp/1", false},
	} {
		g := &Gater{}
		g.admittedSet.Store(&PeerSet{Peers: map[peer.ID]*Peer{id: {Addrs: test.listed}}})
		if got := g.InterceptAddrDial(id, multiaddr.StringCast(test.addr)); got != test.want {
			t.Errorf("InterceptAddrDial(%s) of a peer listed at %v = %v, want %v",
				test.addr, test.listed, got, test.want)
		}
	}
}

// Addresses outside the allowed ranges are neither accepted nor dialed.
func TestAllowedRanges(t *testing.T) {
	id := peer.ID("x")
	refused := map[string]int{}
	for _, test := range []struct {
		allow []netip.Prefix
		addr  string
		want  bool
	}{
		{nil, "/ip4/192.0.2.1/tcp/1", true},
		{parsePrefixes("10.0.0.0/8"), "/ip4/10.1.2.3/tcp/1", true},
		{parsePrefixes("10.0.0.0/8"), "/ip4/11.1.2.3/tcp/1", false},
		{parsePrefixes("10.0.0.0/8"), "/ip6/::ffff:10.1.2.3/tcp/1", true},
		{parsePrefixes("10.0.0.0/8"), "/ip6/fd00::1/tcp/1", false},
		{parsePrefixes("10.0.0.0/8", "fd00::/8"), "/ip6/fd00::1/tcp/1", true},
		{parsePrefixes("10.0.0.0/8"), "/dns/x/tcp/1", false},
	} {
		addr := multiaddr.StringCast(test.addr)
		g := &Gater{allowedRanges: test.allow, onReject: func(reason string) { refused[reason]++ }}
		g.admittedSet.Store(&PeerSet{Peers: map[peer.ID]*Peer{id: {Addrs: []multiaddr.Multiaddr{addr}}}})
		if got := g.InterceptAccept(fakeConn{remote: addr}); got != test.want {
			t.Errorf("InterceptAccept(%s) within %v = %v, want %v", test.addr, test.allow, got, test.want)
		}

		if got := g.InterceptAddrDial(id, addr); got != test.want {
			t.Errorf("InterceptAddrDial(%s) within %v = %v, want %v", test.addr, test.allow, got, test.want)
		}
	}

	if refused[ReasonAddressNotAllowed] != 3 || len(refused) != 1 {
		t.Errorf("connections counted = %v, want 3 as %s", refused, ReasonAddressNotAllowed)
	}
}

type fakeConn struct {
	network.Conn
	id     peer.ID
	remote multiaddr.Multiaddr
}

func (c fakeConn) Stat() network.ConnStats              { return network.ConnStats{} }
func (c fakeConn) RemoteMultiaddr() multiaddr.Multiaddr { return c.remote }

func (c fakeConn) RemotePeer() peer.ID { return c.id }

func parsePrefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}

	return all
}
