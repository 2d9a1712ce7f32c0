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
// A connection is pending until its handshake proves an admitted peer. Unlisted addresses together
// may use half of the pending slots, and each of them a quarter. A flood of stalled handshakes
// therefore cannot lock out listed addresses.
type connLimiter struct {
	rejected func(reason string)

	mu       sync.Mutex
	peers    int                // number of listed peers
	known    map[netip.Addr]int // number of listed peers at each address
	addrs    map[netip.Prefix]*addrState
	unlisted int // pending connections from unlisted addresses

	gateway addrState  // all gateways together
	waiting []*inbound // their pending connections, oldest first
}

// An addrState counts the connections of one address.
type addrState struct {
	known         int // listed peers at the address when it last connected
	open, pending int
	rate          Bucket
}

const (
	// minPeers is the smallest number of peers that the limits allow for.
	minPeers = 16
	// maxAddrs bounds the tracked addresses. Beyond it, new unlisted addresses are rejected.
	maxAddrs = 16 << 10
)

func newConnLimiter(rejected func(reason string)) *connLimiter {
	return &connLimiter{rejected: rejected, peers: minPeers, addrs: make(map[netip.Prefix]*addrState)}
}

// resize adjusts the limits to the listed peers. Open connections are not affected.
func (l *connLimiter) resize(peers int, known map[netip.Addr]int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.peers = max(peers, minPeers)
	l.known = known
}

// maxPending returns the limit on all pending connections.
func maxPending(peers int) int { return 64 + 2*max(peers, minPeers) }

// bounds returns the limits on open, pending and new connections for an address with n listed peers.
func (l *connLimiter) bounds(n int) (open, pending int, rate Rate) {
	if n > 0 {
		return 16 + 8*n, 16 + 4*n, Rate{8 + float64(n), float64(32 + 8*n)}
	}

	return 16 + 2*l.peers, maxPending(l.peers) / 4, Rate{8 + float64(l.peers)/4, float64(32 + 2*l.peers)}
}

// enter counts a connection from addr, or returns nil if it exceeds a limit.
func (l *connLimiter) enter(addr netip.Addr, now time.Time) *inbound {
	addr = addr.Unmap().WithZone("")
	l.mu.Lock()
	defer l.mu.Unlock()

	key := ipgroup.Of(addr)
	n := l.known[addr]
	if n > 0 {
		key = netip.PrefixFrom(addr, addr.BitLen())
	}

	a := l.addrs[key]
	if a == nil {
		if len(l.addrs) >= maxAddrs {
			l.forget(now)
		}

		if len(l.addrs) >= maxAddrs && n == 0 {
			l.rejected(ReasonAddressBusy)
			return nil
		}

		a = new(addrState)
		l.addrs[key] = a
	}

	a.known = n
	open, pending, rate := l.bounds(n)
	switch {
	case a.open >= open, a.pending >= pending, n == 0 && l.unlisted >= maxPending(l.peers)/2:
		l.rejected(ReasonAddressBusy)
		return nil
	case !a.rate.spend(rate, 1, now):
		l.rejected(ReasonAddressRate)
		return nil
	}

	a.open++
	a.pending++
	if n == 0 {
		l.unlisted++
	}

	return &inbound{limiter: l, addr: a, unlisted: n == 0, pending: true}
}

// enterGateway counts a connection from a gateway, or returns nil if it exceeds the rate. A gateway
// hides the addresses of all peers, so it gets the sum of their rates. A new handshake evicts the
// oldest, so stalled ones lock nobody out. The caller closes evicted. The limits by peer bound the
// authenticated connections.
func (l *connLimiter) enterGateway(now time.Time) (c *inbound, evicted io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()

	_, _, each := l.bounds(1)
	if n := float64(l.peers); !l.gateway.rate.spend(Rate{n * each.PerSecond, n * each.Burst}, 1, now) {
		l.rejected(ReasonAddressRate)
		return nil, nil
	}

	l.waiting = slices.DeleteFunc(l.waiting, func(c *inbound) bool { return !c.pending })
	if len(l.waiting) >= 16+l.peers { // every peer at once, and fewer than the unlisted addresses leave free
		l.rejected(ReasonAddressBusy)
		l.waiting[0].endPending()
		evicted = l.waiting[0].closer
	}

	l.gateway.open++
	l.gateway.pending++
	c = &inbound{limiter: l, addr: &l.gateway, pending: true}
	l.waiting = append(l.waiting, c)
	return c, evicted
}

// forget drops addresses with no open connection and a full bucket. The caller holds mu.
func (l *connLimiter) forget(now time.Time) {
	for key, a := range l.addrs {
		if _, _, rate := l.bounds(a.known); a.open == 0 && a.rate.full(rate, now) {
			delete(l.addrs, key)
		}
	}
}

// An inbound is a connection that a connLimiter counts.
type inbound struct {
	limiter  *connLimiter
	addr     *addrState
	unlisted bool
	pending  bool // guarded by limiter.mu, like the following
	closed   bool
	closer   io.Closer // may be nil
}

// authenticated records that the handshake proved an admitted peer.
func (c *inbound) authenticated() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.endPending()
}

// leave releases the connection. It is idempotent.
func (c *inbound) leave() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()

	c.endPending()
	if !c.closed {
		c.closed = true
		c.addr.open--
	}
}

func (c *inbound) endPending() {
	if !c.pending {
		return
	}

	c.pending = false
	c.addr.pending--
	if c.unlisted {
		c.limiter.unlisted--
	}
}
