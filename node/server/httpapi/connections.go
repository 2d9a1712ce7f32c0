package httpapi

import (
	"container/list"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/limit"
)

// Default limits on open connections.
const (
	defaultMaxConns           = 4096
	defaultMaxConnsPerAddress = 1024
)

// A connLimiter limits open connections, in total and per address. At the limit, a new connection
// evicts the connection that has been idle longest. If none is idle, it evicts the oldest request
// of the address with the most connections; failing that, the new connection is closed. An address
// never evicts a connection of an address that has fewer connections, so a few slow senders cannot
// lock others out.
type connLimiter struct {
	maxConns, maxConnsPerAddress int
	// exempt from maxConnsPerAddress, because they carry many clients
	proxies access.TrustedProxies

	mu             sync.Mutex
	openConns      map[net.Conn]*trackedConn
	countByAddress map[netip.Prefix]int
	idleConns      *list.List // of *trackedConn, longest idle first
	busyConns      *list.List // of *trackedConn, oldest request first
}

type trackedConn struct {
	conn    net.Conn
	address netip.Prefix
	queue   *list.List // idleConns or busyConns
	element *list.Element
}

func newConnLimiter(maxConns, maxConnsPerAddress int) *connLimiter {
	return &connLimiter{
		maxConns:           maxConns,
		maxConnsPerAddress: maxConnsPerAddress,
		openConns:          map[net.Conn]*trackedConn{},
		countByAddress:     map[netip.Prefix]int{},
		idleConns:          list.New(),
		busyConns:          list.New(),
	}
}

// A limitedListener closes the connections that exceed the limits.
type limitedListener struct {
	net.Listener
	limiter *connLimiter
}

// Accept implements net.Listener.
func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return conn, err
		}

		if l.limiter.admit(conn) {
			return conn, nil
		}

		_ = conn.Close()
	}
}

// admit registers conn, evicting another connection if necessary. It returns false if conn must be
// closed.
func (c *connLimiter) admit(conn net.Conn) bool {
	address := limit.AddressGroup(conn.RemoteAddr().String())
	isDirect := !c.proxies.Contains(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()

	if isDirect &&
		c.countByAddress[address] >= c.maxConnsPerAddress &&
		!c.evict(c.idleConns, func(tc *trackedConn) bool { return tc.address == address }) {
		return false
	}

	if len(c.openConns) >= c.maxConns &&
		!c.evict(
			c.idleConns,
			func(tc *trackedConn) bool { return c.countByAddress[tc.address]+1 >= c.countByAddress[address] },
		) {
		busiestAddress, ok := limit.FindAboveFairShare(address, c.countByAddress)
		if !ok || !c.evict(c.busyConns, func(tc *trackedConn) bool { return tc.address == busiestAddress }) {
			return false
		}
	}

	tc := &trackedConn{conn: conn, address: address}
	tc.moveTo(c.idleConns)
	c.openConns[conn] = tc
	c.countByAddress[address]++
	return true
}

// evict closes the first matching connection of a list. The caller holds mu.
func (c *connLimiter) evict(queue *list.List, matches func(*trackedConn) bool) bool {
	for e := queue.Front(); e != nil; e = e.Next() {
		if tc := e.Value.(*trackedConn); matches(tc) {
			c.remove(tc)
			_ = tc.conn.Close()
			return true
		}
	}

	return false
}

// moveTo appends the connection to a list, unless it is already in that list.
func (c *trackedConn) moveTo(queue *list.List) {
	if c.queue == queue {
		return
	}

	if c.queue != nil {
		c.queue.Remove(c.element)
	}

	c.queue = queue
	c.element = queue.PushBack(c)
}

// remove stops tracking a connection. The caller holds mu.
func (c *connLimiter) remove(tc *trackedConn) {
	tc.queue.Remove(tc.element)
	delete(c.openConns, tc.conn)
	c.countByAddress[tc.address]--
	if c.countByAddress[tc.address] == 0 {
		delete(c.countByAddress, tc.address)
	}
}

// trackState implements http.Server.ConnState.
func (c *connLimiter) trackState(conn net.Conn, state http.ConnState) {
	if secureConn, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secureConn.NetConn() // the underlying connection, which admit registered
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	tc := c.openConns[conn]
	if tc == nil {
		return
	}

	switch state {
	case http.StateActive:
		tc.moveTo(c.busyConns)
	case http.StateIdle:
		tc.moveTo(c.idleConns)
	case http.StateClosed, http.StateHijacked:
		c.remove(tc)
	}
}
