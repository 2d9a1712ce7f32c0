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

// GatewayMap maps listed addresses, as host:port, to the ports of local gateways that forward to
// them.
type GatewayMap map[string]netip.AddrPort

// Apply returns a copy of set in which the gateways' ports replace the mapped addresses. The node
// then never resolves or dials the original addresses.
func (m GatewayMap) Apply(set *PeerSet) *PeerSet {
	if len(m) == 0 {
		return set
	}

	gatewaysByAddr := make(map[string]multiaddr.Multiaddr, len(m))
	for listedAddr, gateway := range m {
		if addrPort, err := netip.ParseAddrPort(listedAddr); err == nil {
			listedAddr = addrPort.String()
		}

		// The error is ignored, because an invalid gateway address is never dialled.
		gatewaysByAddr[strings.ToLower(listedAddr)], _ = manet.FromNetAddr(net.TCPAddrFromAddrPort(gateway))
	}

	routedSet := *set
	if set.excludedSet != nil {
		routedSet.excludedSet = m.Apply(set.excludedSet)
	}

	routedSet.Peers = make(map[peer.ID]*Peer, len(set.Peers))
	for id, listedPeer := range set.Peers {
		routedPeer := *listedPeer
		routedPeer.Addrs = nil
		for _, addr := range listedPeer.Addrs {
			_, hostPort, _ := manet.DialArgs(addr)
			if gateway, ok := gatewaysByAddr[strings.ToLower(hostPort)]; ok {
				addr = gateway
			}

			routedPeer.Addrs = append(routedPeer.Addrs, addr)
		}

		routedSet.Peers[id] = &routedPeer
	}

	return &routedSet
}

// isGateway reports whether a gateway connects from addr. A gateway on this machine may use any
// loopback address.
func (m GatewayMap) isGateway(addr netip.Addr) bool {
	for _, gateway := range m {
		if addr.IsLoopback() || gateway.Addr().Unmap() == addr {
			return true
		}
	}

	return false
}

// CloseOnEviction registers conn as the connection to close if scope, an inbound scope of
// ResourceLimiter, is evicted. Call it before the next connection is accepted.
func CloseOnEviction(scope network.ConnManagementScope, conn io.Closer) {
	if s, ok := scope.(*inboundScope); ok {
		s.reservation.limiter.mu.Lock()
		defer s.reservation.limiter.mu.Unlock()
		s.reservation.closer = conn
	}
}
