package admission

import (
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/ipgroup"
)

// A connLimiter limits inbound connections by remote address, before the peer is known. Many
// provinces may share one address, so the limits grow with the number of listed peers.
//
// A connection is pending until its handshake proves that the peer is admitted. Unlisted addresses
// together may use half of the pending slots, and each of them a quarter. A flood of stalled
// handshakes therefore cannot lock out listed addresses.
type connLimiter struct {
	onReject func(reason string)

	mu                   sync.Mutex
	peerCount            int // number of listed peers
	peerCountByAddr      map[netip.Addr]int
	statesByPrefix       map[netip.Prefix]*addrState
	unlistedPendingCount int // pending connections from unlisted addresses

	gatewayState               addrState          // shared by all gateways
	pendingGatewayReservations []*connReservation // oldest first
}

// An addrState counts the connections of one address.
type addrState struct {
	peerCount               int // listed peers at the address when it last connected
	openCount, pendingCount int
	connBucket              TokenBucket
}

const (
	// minPeers is the smallest number of peers that the limits allow for.
	minPeers = 16
	// maxTrackedAddrs limits the number of tracked addresses. Once it is reached, new unlisted
	// addresses are rejected.
	maxTrackedAddrs = 16 << 10
)

func newConnLimiter(onReject func(reason string)) *connLimiter {
	return &connLimiter{onReject: onReject, peerCount: minPeers, statesByPrefix: make(map[netip.Prefix]*addrState)}
}

// resize adjusts the limits to the listed peers. Open connections are not affected.
func (l *connLimiter) resize(peerCount int, peerCountByAddr map[netip.Addr]int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.peerCount = max(peerCount, minPeers)
	l.peerCountByAddr = peerCountByAddr
}

// maxTotalPending returns the limit on all pending connections.
func maxTotalPending(peerCount int) int { return 64 + 2*max(peerCount, minPeers) }

// addrLimits returns the limits on open, pending and new connections for an address with peerCount
// listed peers.
func (l *connLimiter) addrLimits(peerCount int) (maxOpen, maxPending int, rate Rate) {
	if peerCount > 0 {
		return 16 + 8*peerCount, 16 + 4*peerCount, Rate{8 + float64(peerCount), float64(32 + 8*peerCount)}
	}

	rate = Rate{8 + float64(l.peerCount)/4, float64(32 + 2*l.peerCount)}
	return 16 + 2*l.peerCount, maxTotalPending(l.peerCount) / 4, rate
}

// acquire counts a connection from addr, or returns nil if the connection would exceed a limit.
func (l *connLimiter) acquire(addr netip.Addr, now time.Time) *connReservation {
	addr = addr.Unmap().WithZone("")
	l.mu.Lock()
	defer l.mu.Unlock()

	prefix := ipgroup.PrefixOf(addr)
	peerCount := l.peerCountByAddr[addr]
	if peerCount > 0 {
		prefix = netip.PrefixFrom(addr, addr.BitLen())
	}

	state := l.statesByPrefix[prefix]
	if state == nil {
		if len(l.statesByPrefix) >= maxTrackedAddrs {
			l.pruneIdleAddrs(now)
		}

		if len(l.statesByPrefix) >= maxTrackedAddrs && peerCount == 0 {
			l.onReject(ReasonAddressBusy)
			return nil
		}

		state = new(addrState)
		l.statesByPrefix[prefix] = state
	}

	state.peerCount = peerCount
	maxOpen, maxPending, rate := l.addrLimits(peerCount)
	switch {
	case state.openCount >= maxOpen,
		state.pendingCount >= maxPending,
		peerCount == 0 && l.unlistedPendingCount >= maxTotalPending(l.peerCount)/2:
		l.onReject(ReasonAddressBusy)
		return nil
	case !state.connBucket.tryCharge(rate, 1, now):
		l.onReject(ReasonAddressRate)
		return nil
	}

	state.openCount++
	state.pendingCount++
	if peerCount == 0 {
		l.unlistedPendingCount++
	}

	return &connReservation{limiter: l, addrState: state, isUnlisted: peerCount == 0, isPending: true}
}

// acquireForGateway counts a connection from a gateway, or returns nil if the connection would
// exceed the rate limit. A gateway hides the addresses of all peers, so it gets the sum of their
// rates. When too many handshakes are pending, a new one evicts the oldest, so that stalled
// handshakes lock nobody out. The caller must close evictedConn. Authenticated connections are
// bounded by the per-peer limits.
func (l *connLimiter) acquireForGateway(now time.Time) (reservation *connReservation, evictedConn io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()

	_, _, peerRate := l.addrLimits(1)
	peerCount := float64(l.peerCount)
	gatewayRate := Rate{peerCount * peerRate.PerSecond, peerCount * peerRate.Burst}
	if !l.gatewayState.connBucket.tryCharge(gatewayRate, 1, now) {
		l.onReject(ReasonAddressRate)
		return nil, nil
	}

	l.pendingGatewayReservations = slices.DeleteFunc(
		l.pendingGatewayReservations,
		func(c *connReservation) bool { return !c.isPending },
	)
	// This limit lets all peers connect at once, and is below the number of slots that unlisted
	// addresses leave free.
	if len(l.pendingGatewayReservations) >= 16+l.peerCount {
		l.onReject(ReasonAddressBusy)
		l.pendingGatewayReservations[0].clearPending()
		evictedConn = l.pendingGatewayReservations[0].closer
	}

	l.gatewayState.openCount++
	l.gatewayState.pendingCount++
	reservation = &connReservation{limiter: l, addrState: &l.gatewayState, isPending: true}
	l.pendingGatewayReservations = append(l.pendingGatewayReservations, reservation)
	return reservation, evictedConn
}

// pruneIdleAddrs drops addresses with no open connection and a full bucket. The caller holds mu.
func (l *connLimiter) pruneIdleAddrs(now time.Time) {
	for prefix, state := range l.statesByPrefix {
		if _, _, rate := l.addrLimits(state.peerCount); state.openCount == 0 && state.connBucket.isFull(rate, now) {
			delete(l.statesByPrefix, prefix)
		}
	}
}

// A connReservation represents an inbound connection that a connLimiter counts.
type connReservation struct {
	limiter    *connLimiter
	addrState  *addrState
	isUnlisted bool
	isPending  bool // guarded by limiter.mu, as are the fields below
	isReleased bool
	closer     io.Closer // may be nil
}

// markAuthenticated records that the handshake proved that the peer is admitted.
func (c *connReservation) markAuthenticated() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.clearPending()
}

// release stops counting the connection against the limits. It is idempotent.
func (c *connReservation) release() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()

	c.clearPending()
	if !c.isReleased {
		c.isReleased = true
		c.addrState.openCount--
	}
}

func (c *connReservation) clearPending() {
	if !c.isPending {
		return
	}

	c.isPending = false
	c.addrState.pendingCount--
	if c.isUnlisted {
		c.limiter.unlistedPendingCount--
	}
}
