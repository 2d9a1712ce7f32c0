package admission

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/subscriber"
)

// A door bounds the connections that others open to this node, by the address that they come from, before it is known
// who they are. Many provinces may call from behind one address, so every bound follows the number of peers in the
// lists, and from an address that the lists name more is taken than from any other.
//
// A connection is *pending* until the handshake has shown an admitted peer; strangers never get further. Unknown
// addresses together can hold half of the room for pending connections and one of them a quarter, so that a flood of
// handshakes that never end leaves room for the addresses that the lists name.
type connLimiter struct {
	rejected func(reason string) // counts

	mu       sync.Mutex
	peers    int                // in the lists
	known    map[netip.Addr]int // addresses in the lists, with how many peers stand there
	addrs    map[netip.Prefix]*addrState
	unlisted int // pending connections from unknown addresses
}

// A doorway is what one address has open.
type addrState struct {
	known         int // peers in the lists there, when it was last used
	open, pending int
	rate          Bucket
}

const (
	// leastPeers is how many peers the bounds make room for at least.
	minPeers = 16
	// mostDoorways bounds the memory for addresses. They are few while nobody floods; then more are turned away unread.
	maxAddrs = 16 << 10
)

func newConnLimiter(rejected func(reason string)) *connLimiter {
	return &connLimiter{rejected: rejected, peers: minPeers, addrs: make(map[netip.Prefix]*addrState)}
}

// follow sets the bounds for the peers that are listed now. What is open stays.
func (l *connLimiter) resize(peers int, known map[netip.Addr]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers, l.known = max(peers, minPeers), known
}

// pendingRoom is how many connections may be pending at all, for so many peers.
func maxPending(peers int) int { return 64 + 2*max(peers, minPeers) }

// bounds returns what one address may have: connections at all, those of them that are pending, and new ones a second
// with how many at once. An address with n listed peers has room for a few connections of each.
func (l *connLimiter) bounds(n int) (open, pending int, rate Rate) {
	if n > 0 {
		return 16 + 8*n, 16 + 4*n, Rate{8 + float64(n), float64(32 + 8*n)}
	}
	return 16 + 2*l.peers, maxPending(l.peers) / 4, Rate{8 + float64(l.peers)/4, float64(32 + 2*l.peers)}
}

// enter books a connection from addr, or returns nil when it is one too many.
func (l *connLimiter) enter(addr netip.Addr, now time.Time) *inbound {
	addr = addr.Unmap().WithZone("")
	l.mu.Lock()
	defer l.mu.Unlock()
	key := subscriber.Of(addr)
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

// forget drops the addresses that have nothing open and whose rate has recovered; the caller holds mu.
func (l *connLimiter) forget(now time.Time) {
	for key, a := range l.addrs {
		if _, _, rate := l.bounds(a.known); a.open == 0 && a.rate.full(rate, now) {
			delete(l.addrs, key)
		}
	}
}

// A passage is one connection that came through a door. One that is exempt has no door.
type inbound struct {
	limiter  *connLimiter
	addr     *addrState
	unlisted bool
	pending  bool // guarded by door.mu, as is gone
	closed   bool
}

// introduced says that the handshake showed an admitted peer.
func (c *inbound) authenticated() {
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	c.endPending()
}

// leave says that the connection has ended; only the first call counts.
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
