package admission

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// Apply replaces the addresses whose host and port match, however they are spelled, and leaves the
// original set unchanged.
func TestGatewayMapReplacesListedAddresses(t *testing.T) {
	name := multiaddr.StringCast("/dns/node.example/tcp/7201")
	listed := &PeerSet{Peers: map[peer.ID]*Peer{"p": {Addrs: []multiaddr.Multiaddr{
		name, multiaddr.StringCast("/ip6/2001:db8::1/tcp/7201"), multiaddr.StringCast("/ip4/10.0.0.1/tcp/7202"),
	}}}}
	port := netip.MustParseAddrPort
	mapped := GatewayMap{
		"Node.example:7201":    port("127.0.0.1:1"),
		"[2001:db8:0::1]:7201": port("[::1]:2"),
		"10.0.0.1:7201":        port("127.0.0.1:3"),
	}.Apply(listed)
	got := fmt.Sprint(mapped.Peers["p"].Addrs)
	want := "[/ip4/127.0.0.1/tcp/1 /ip6/::1/tcp/2 /ip4/10.0.0.1/tcp/7202]"
	if got != want {
		t.Errorf("Apply() = %s, want %s", got, want)
	}

	if mapped.canDial("p", name) {
		t.Error("the listed address is still dialable in the result of Apply()")
	}

	if !listed.canDial("p", name) {
		t.Error("the listed address is no longer dialable in the original set")
	}
}

// Of 1,000 simultaneous connections through a gateway, only a burst passes the rate limit, and only
// 32 may be in their handshake.
func TestGatewayIsBounded(t *testing.T) {
	const burst = 640
	counts := rejectionCounts{}
	now := time.Unix(1e9, 0)
	l := newConnLimiter(counts.record)
	for range 1000 {
		l.acquireForGateway(now)
	}

	if l.gatewayState.pendingCount != 32 {
		t.Errorf("pending handshakes = %v, want 32", l.gatewayState.pendingCount)
	}

	if counts[ReasonAddressRate] != 1000-burst {
		t.Errorf("rejections beyond the burst of 640 = %v, want %v", counts[ReasonAddressRate], 1000-burst)
	}
}
