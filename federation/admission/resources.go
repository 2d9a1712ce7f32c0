package admission

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/x/rate"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/hutong-project/hutong/federation/wire"
)

// ResourceLimiter limits connections, streams and memory. It wraps libp2p's resource manager and
// replaces that manager's per-address limits, which cannot change at run time and take no account
// of the lists.
type ResourceLimiter struct {
	network.ResourceManager
	connLimiter   *connLimiter
	limitLoopback bool
	gateways      GatewayMap
}

var errConnLimit = errors.New("too many connections from this address")

const (
	// maxMemory bounds all frames and connection buffers, in bytes. One peer may use a quarter,
	// which must be enough for the largest frame.
	maxMemory = 512 << 20
	// plannedPeerCount is the number of peers that the system limits allow for when the lists name
	// fewer.
	plannedPeerCount = 160
	// maxStreamsPerPeer bounds one peer's streams in each direction: its queries, and 128 others.
	maxStreamsPerPeer = 544 + 128
	// maxQueryStreams bounds the queries of all peers in each direction, and leaves a fifth of the
	// streams to heads and logs.
	maxQueryStreams = 4096
	// streamWindowBytes is the number of bytes that yamux reserves for each open stream, although
	// it allocates memory only for the data that arrives.
	streamWindowBytes = 256 << 10
)

// NewResourceLimiter returns the limits for an empty PeerSet. It calls onReject with the reason for
// each rejected connection. The per-address limits apply to loopback addresses only if
// limitLoopback is set or gateways is not empty, because a local attacker does not need the network
// to do harm.
func NewResourceLimiter(
	limitLoopback bool,
	gateways GatewayMap,
	onReject func(reason string),
) (*ResourceLimiter, error) {
	noLimitFor := func(prefix string) []rcmgr.NetworkPrefixLimit {
		return []rcmgr.NetworkPrefixLimit{{Network: netip.MustParsePrefix(prefix), ConnCount: math.MaxInt}}
	}

	manager, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(concreteLimits(0)),
		rcmgr.WithMetricsDisabled(), // libp2p's other metrics suffice
		rcmgr.WithNetworkPrefixLimit(noLimitFor("0.0.0.0/0"), noLimitFor("::/0")),
		rcmgr.WithConnRateLimiters(new(rate.Limiter)), // no limit
	)
	if err != nil {
		return nil, fmt.Errorf("setting libp2p resource limits: %w", err)
	}

	return &ResourceLimiter{
		ResourceManager: manager,
		connLimiter:     newConnLimiter(onReject),
		limitLoopback:   limitLoopback,
		gateways:        gateways,
	}, nil
}

// concreteLimits returns libp2p's limits for a number of listed peers.
func concreteLimits(peerCount int) rcmgr.ConcreteLimitConfig {
	maxConns := 4 * max(peerCount, plannedPeerCount)
	maxPending := maxTotalPending(peerCount)
	maxTransientStreams := rcmgr.LimitVal(2*maxPending + 2*maxStreamsPerPeer) // queries come in bursts
	return rcmgr.PartialLimitConfig{
		System: rcmgr.ResourceLimits{
			Conns:           rcmgr.LimitVal(maxConns + maxPending),
			ConnsInbound:    rcmgr.LimitVal(maxConns),
			ConnsOutbound:   rcmgr.LimitVal(maxConns),
			FD:              rcmgr.LimitVal(maxConns + maxPending),
			Streams:         rcmgr.LimitVal(16 * maxConns),
			StreamsInbound:  rcmgr.LimitVal(8 * maxConns),
			StreamsOutbound: rcmgr.LimitVal(8 * maxConns),
			Memory:          maxMemory + 2*maxQueryStreams*streamWindowBytes,
		},
		Transient: rcmgr.ResourceLimits{
			Conns:           rcmgr.LimitVal(2 * maxPending),
			ConnsInbound:    rcmgr.LimitVal(maxPending),
			ConnsOutbound:   rcmgr.LimitVal(maxPending),
			FD:              rcmgr.LimitVal(2 * maxPending),
			Streams:         2 * maxTransientStreams,
			StreamsInbound:  maxTransientStreams,
			StreamsOutbound: maxTransientStreams,
			Memory:          maxMemory / 8,
		},
		PeerDefault: rcmgr.ResourceLimits{
			Conns:           8,
			ConnsInbound:    8,
			ConnsOutbound:   8,
			FD:              8,
			Streams:         2 * maxStreamsPerPeer,
			StreamsInbound:  maxStreamsPerPeer,
			StreamsOutbound: maxStreamsPerPeer,
			Memory:          maxMemory/4 + 2*maxStreamsPerPeer*streamWindowBytes,
		},
		Protocol: map[protocol.ID]rcmgr.ResourceLimits{
			wire.QueryProtocol.ID: {
				Streams:         2 * maxQueryStreams,
				StreamsInbound:  maxQueryStreams,
				StreamsOutbound: maxQueryStreams,
				Memory:          maxMemory,
			},
		},
		ProtocolPeer: map[protocol.ID]rcmgr.ResourceLimits{
			wire.QueryProtocol.ID: {
				Streams:         2 * maxStreamsPerPeer,
				StreamsInbound:  rcmgr.LimitVal(wire.QueryProtocol.MaxStreamsPerPeer + 16),
				StreamsOutbound: maxStreamsPerPeer,
				Memory:          maxMemory / 4,
			},
		},
		ProtocolDefault:     rcmgr.ResourceLimits{Memory: maxMemory},
		ProtocolPeerDefault: rcmgr.ResourceLimits{StreamsInbound: 112, Memory: maxMemory / 4},
		Stream:              rcmgr.ResourceLimits{Memory: maxMemory / 4},
	}.Build(rcmgr.DefaultLimits.AutoScale())
}

// Resize adjusts the limits to the admitted peers.
func (r *ResourceLimiter) Resize(set *PeerSet) error {
	r.connLimiter.resize(len(set.Peers), set.peerCountByAddr())
	limiter := rcmgr.NewFixedLimiter(concreteLimits(len(set.Peers)))
	setLimit := func(limit rcmgr.Limit) func(network.ResourceScope) error {
		return func(scope network.ResourceScope) error {
			scopeLimiter, ok := scope.(rcmgr.ResourceScopeLimiter)
			if !ok {
				return fmt.Errorf("setting libp2p resource limits: scope %T has no adjustable limit", scope)
			}

			scopeLimiter.SetLimit(limit)
			return nil
		}
	}

	return errors.Join(
		r.ViewSystem(setLimit(limiter.GetSystemLimits())),
		r.ViewTransient(setLimit(limiter.GetTransientLimits())),
	)
}

// OpenConnection counts a connection. It applies the per-address limits to inbound connections.
func (r *ResourceLimiter) OpenConnection(
	direction network.Direction,
	usesFD bool,
	endpoint multiaddr.Multiaddr,
) (network.ConnManagementScope, error) {
	if direction != network.DirInbound {
		return r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	}

	addr, ok := ipAddrOf(endpoint)
	if !ok {
		return nil, fmt.Errorf("connection from %s: the endpoint has no IP address", endpoint)
	}

	var reservation *connReservation
	switch {
	case r.gateways.isGateway(addr):
		var evictedConn io.Closer
		if reservation, evictedConn = r.connLimiter.acquireForGateway(time.Now()); evictedConn != nil {
			_ = evictedConn.Close()
		}
	case addr.IsLoopback() && !r.limitLoopback:
		return r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	default:
		reservation = r.connLimiter.acquire(addr, time.Now())
	}

	if reservation == nil {
		return nil, errConnLimit
	}

	scope, err := r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	if err != nil {
		r.connLimiter.onReject(ReasonAddressBusy)
		reservation.release()
		return nil, err
	}

	return &inboundScope{scope, reservation}, nil
}

// An inboundScope reports a connection's progress to the connLimiter.
type inboundScope struct {
	network.ConnManagementScope
	reservation *connReservation
}

// SetPeer is called after the handshake, once the Gater has accepted the peer.
func (s *inboundScope) SetPeer(id peer.ID) error {
	if err := s.ConnManagementScope.SetPeer(id); err != nil {
		return err
	}

	s.reservation.markAuthenticated()
	return nil
}

// Done releases the connection; libp2p may call it more than once.
func (s *inboundScope) Done() {
	s.ConnManagementScope.Done()
	s.reservation.release()
}

// ipAddrOf returns the IP address that a multiaddress begins with.
func ipAddrOf(addr multiaddr.Multiaddr) (netip.Addr, bool) {
	ip, err := manet.ToIP(addr)
	if err != nil {
		return netip.Addr{}, false
	}

	ipAddr, ok := netip.AddrFromSlice(ip)
	return ipAddr.Unmap(), ok
}
