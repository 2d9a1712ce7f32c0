package admission

import (
	"io"
	"net"
	"net/netip"
	"strings"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Via maps listed addresses, as host:port, to the ports of local gateways that forward to them.
type Via map[string]netip.AddrPort

// Apply returns a copy of a in which the gateways' ports replace the mapped addresses. The node
// then never resolves or dials those.
func (v Via) Apply(a *Set) *Set {
	if len(v) == 0 {
		return a
	}

	gateways := make(map[string]multiaddr.Multiaddr, len(v))
	for listed, gateway := range v {
		if ip, err := netip.ParseAddrPort(listed); err == nil {
			listed = ip.String()
		}

		// an invalid one is never dialed
		gateways[strings.ToLower(listed)], _ = manet.FromNetAddr(net.TCPAddrFromAddrPort(gateway))
	}

	routed := *a
	if a.excluded != nil {
		routed.excluded = v.Apply(a.excluded)
	}

	routed.Peers = make(map[peer.ID]*Peer, len(a.Peers))
	for id, listed := range a.Peers {
		p := *listed
		p.Addrs = nil
		for _, addr := range listed.Addrs {
			_, hostPort, _ := manet.DialArgs(addr)
			if gateway, ok := gateways[strings.ToLower(hostPort)]; ok {
				addr = gateway
			}

			p.Addrs = append(p.Addrs, addr)
		}

		routed.Peers[id] = &p
	}

	return &routed
}

// isGateway reports whether a gateway connects from addr. A gateway on this machine may use any
// loopback address.
func (v Via) isGateway(addr netip.Addr) bool {
	for _, gateway := range v {
		if addr.IsLoopback() || gateway.Addr().Unmap() == addr {
			return true
		}
	}

	return false
}

// CloseOnEviction names the connection of an inbound scope of Resources. Call it before the next
// connection is accepted.
func CloseOnEviction(scope network.ConnManagementScope, conn io.Closer) {
	if s, ok := scope.(*inboundScope); ok {
		s.conn.limiter.mu.Lock()
		defer s.conn.limiter.mu.Unlock()
		s.conn.closer = conn
	}
}
