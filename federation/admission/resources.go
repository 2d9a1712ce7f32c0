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

// Resources limits connections, streams and memory. It wraps libp2p's resource manager and replaces
// its limits by address, which cannot change at run time and ignore the lists.
type Resources struct {
	network.ResourceManager
	limiter       *connLimiter
	limitLoopback bool
	via           Via
}

var errConnLimit = errors.New("too many connections from this address")

const (
	// maxMemory bounds all frames and connection buffers, in bytes. One peer may use a quarter,
	// which must fit the largest frame.
	maxMemory = 512 << 20
	// plannedPeers is the number of peers that the system limits allow for when the lists name fewer.
	plannedPeers = 160
	// streamsOfPeer bounds one peer's streams in each direction: its queries, and 128 others.
	streamsOfPeer = 544 + 128
	// maxQueries bounds the queries of all peers in each direction, and leaves a fifth of the
	// streams to heads and logs.
	maxQueries = 4096
	// streamWindow is what yamux accounts for each open stream, in bytes, although it allocates
	// only what arrives.
	streamWindow = 256 << 10
)

// NewResources returns the limits for an empty Set. It calls rejected with the reason for each
// rejected connection. The limits by address apply to loopback only if limitLoopback is set or via
// names a gateway: a local attacker needs no network to do harm.
func NewResources(limitLoopback bool, via Via, rejected func(reason string)) (*Resources, error) {
	everything := func(prefix string) []rcmgr.NetworkPrefixLimit {
		return []rcmgr.NetworkPrefixLimit{{Network: netip.MustParsePrefix(prefix), ConnCount: math.MaxInt}}
	}

	manager, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(concreteLimits(0)),
		rcmgr.WithMetricsDisabled(), // libp2p's other metrics suffice
		rcmgr.WithNetworkPrefixLimit(everything("0.0.0.0/0"), everything("::/0")),
		rcmgr.WithConnRateLimiters(new(rate.Limiter)), // no limit
	)
	if err != nil {
		return nil, fmt.Errorf("setting the limits of libp2p: %w", err)
	}

	return &Resources{
		ResourceManager: manager,
		limiter:         newConnLimiter(rejected),
		limitLoopback:   limitLoopback,
		via:             via,
	}, nil
}

// concreteLimits returns libp2p's limits for a number of listed peers.
func concreteLimits(peers int) rcmgr.ConcreteLimitConfig {
	conns := 4 * max(peers, plannedPeers)
	pending := maxPending(peers)
	opening := rcmgr.LimitVal(2*pending + 2*streamsOfPeer) // queries come in bursts
	return rcmgr.PartialLimitConfig{
		System: rcmgr.ResourceLimits{
			Conns:           rcmgr.LimitVal(conns + pending),
			ConnsInbound:    rcmgr.LimitVal(conns),
			ConnsOutbound:   rcmgr.LimitVal(conns),
			FD:              rcmgr.LimitVal(conns + pending),
			Streams:         rcmgr.LimitVal(16 * conns),
			StreamsInbound:  rcmgr.LimitVal(8 * conns),
			StreamsOutbound: rcmgr.LimitVal(8 * conns),
			Memory:          maxMemory + 2*maxQueries*streamWindow,
		},
		Transient: rcmgr.ResourceLimits{
			Conns:           rcmgr.LimitVal(2 * pending),
			ConnsInbound:    rcmgr.LimitVal(pending),
			ConnsOutbound:   rcmgr.LimitVal(pending),
			FD:              rcmgr.LimitVal(2 * pending),
			Streams:         2 * opening,
			StreamsInbound:  opening,
			StreamsOutbound: opening,
			Memory:          maxMemory / 8,
		},
		PeerDefault: rcmgr.ResourceLimits{
			Conns:           8,
			ConnsInbound:    8,
			ConnsOutbound:   8,
			FD:              8,
			Streams:         2 * streamsOfPeer,
			StreamsInbound:  streamsOfPeer,
			StreamsOutbound: streamsOfPeer,
			Memory:          maxMemory/4 + 2*streamsOfPeer*streamWindow,
		},
		Protocol: map[protocol.ID]rcmgr.ResourceLimits{
			wire.QueryProtocol.ID: {
				Streams:         2 * maxQueries,
				StreamsInbound:  maxQueries,
				StreamsOutbound: maxQueries,
				Memory:          maxMemory,
			},
		},
		ProtocolPeer: map[protocol.ID]rcmgr.ResourceLimits{
			wire.QueryProtocol.ID: {
				Streams:         2 * streamsOfPeer,
				StreamsInbound:  rcmgr.LimitVal(wire.QueryProtocol.PerPeer + 16),
				StreamsOutbound: streamsOfPeer,
				Memory:          maxMemory / 4,
			},
		},
		ProtocolDefault:     rcmgr.ResourceLimits{Memory: maxMemory},
		ProtocolPeerDefault: rcmgr.ResourceLimits{StreamsInbound: 112, Memory: maxMemory / 4},
		Stream:              rcmgr.ResourceLimits{Memory: maxMemory / 4},
	}.Build(rcmgr.DefaultLimits.AutoScale())
}

// Resize adjusts the limits to the admitted peers.
func (r *Resources) Resize(a *Set) error {
	r.limiter.resize(len(a.Peers), a.addresses())
	limiter := rcmgr.NewFixedLimiter(concreteLimits(len(a.Peers)))
	set := func(limit rcmgr.Limit) func(network.ResourceScope) error {
		return func(scope network.ResourceScope) error {
			bounded, ok := scope.(rcmgr.ResourceScopeLimiter)
			if !ok {
				return fmt.Errorf("setting the limits of libp2p: scope %T has no adjustable limit", scope)
			}

			bounded.SetLimit(limit)
			return nil
		}
	}

	return errors.Join(r.ViewSystem(set(limiter.GetSystemLimits())), r.ViewTransient(set(limiter.GetTransientLimits())))
}

// OpenConnection counts a connection. It applies the limits by address to inbound ones.
func (r *Resources) OpenConnection(
	direction network.Direction,
	usesFD bool,
	endpoint multiaddr.Multiaddr,
) (network.ConnManagementScope, error) {
	if direction != network.DirInbound {
		return r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	}

	addr, ok := addressOf(endpoint)
	if !ok {
		return nil, fmt.Errorf("connection from %s: it has no IP address", endpoint)
	}

	var conn *inbound
	switch {
	case r.via.isGateway(addr):
		var evicted io.Closer
		if conn, evicted = r.limiter.enterGateway(time.Now()); evicted != nil {
			_ = evicted.Close()
		}
	case addr.IsLoopback() && !r.limitLoopback:
		return r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	default:
		conn = r.limiter.enter(addr, time.Now())
	}

	if conn == nil {
		return nil, errConnLimit
	}

	scope, err := r.ResourceManager.OpenConnection(direction, usesFD, endpoint)
	if err != nil {
		r.limiter.rejected(ReasonAddressBusy)
		conn.leave()
		return nil, err
	}

	return &inboundScope{scope, conn}, nil
}

// An inboundScope reports a connection's progress to the connLimiter.
type inboundScope struct {
	network.ConnManagementScope
	conn *inbound
}

// SetPeer is called after the handshake, once the gate has accepted the peer.
func (s *inboundScope) SetPeer(id peer.ID) error {
	err := s.ConnManagementScope.SetPeer(id)
	if err == nil {
		s.conn.authenticated()
	}

	return err
}

// Done ends the connection; libp2p may call it more than once.
func (s *inboundScope) Done() {
	s.ConnManagementScope.Done()
	s.conn.leave()
}

// addressOf returns the IP address that a multiaddress begins with.
func addressOf(addr multiaddr.Multiaddr) (netip.Addr, bool) {
	ip, err := manet.ToIP(addr)
	if err != nil {
		return netip.Addr{}, false
	}

	parsed, ok := netip.AddrFromSlice(ip)
	return parsed.Unmap(), ok
}
