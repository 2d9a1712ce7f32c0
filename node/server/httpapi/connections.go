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
	maxConnections = 4096
	maxPerAddress  = 1024
)

// connections limits open connections, in total and per address. At the limit, a new connection
// evicts the one idle for longest. If none is idle, it evicts the oldest request of the address
// with the most connections, or else is closed. An address never evicts one that has fewer
// connections, so a few slow senders cannot lock others out.
type connections struct {
	limit, limitPerAddress int
	proxies                access.Proxies // exempt from limitPerAddress, because they carry many clients

	mu     sync.Mutex
	open   map[net.Conn]*connection
	counts map[netip.Prefix]int
	idle   *list.List // of *connection, longest idle first
	busy   *list.List // of *connection, oldest request first
}

type connection struct {
	conn net.Conn
	from netip.Prefix
	in   *list.List // idle or busy
	at   *list.Element
}

func newConnections(limit, limitPerAddress int) *connections {
	return &connections{
		limit:           limit,
		limitPerAddress: limitPerAddress,
		open:            map[net.Conn]*connection{},
		counts:          map[netip.Prefix]int{},
		idle:            list.New(),
		busy:            list.New(),
	}
}

// A limitedListener closes the connections that exceed the limits.
type limitedListener struct {
	net.Listener
	connections *connections
}

// Accept implements net.Listener.
func (b limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := b.Listener.Accept()
		if err != nil || b.connections.admit(conn) {
			return conn, err
		}

		_ = conn.Close()
	}
}

// admit registers conn, evicting another connection if necessary. It returns false if conn must be
// closed.
func (c *connections) admit(conn net.Conn) bool {
	from := limit.AddressGroup(conn.RemoteAddr().String())
	direct := !c.proxies.Contains(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()

	if direct &&
		c.counts[from] >= c.limitPerAddress &&
		!c.evict(c.idle, func(o *connection) bool { return o.from == from }) {
		return false
	}

	if len(c.open) >= c.limit &&
		!c.evict(c.idle, func(o *connection) bool { return c.counts[o.from]+1 >= c.counts[from] }) {
		largest, ok := limit.AboveFairShare(from, c.counts)
		if !ok || !c.evict(c.busy, func(o *connection) bool { return o.from == largest }) {
			return false
		}
	}

	o := &connection{conn: conn, from: from}
	o.move(c.idle)
	c.open[conn] = o
	c.counts[from]++
	return true
}

// evict closes the first matching connection of a list. The caller holds mu.
func (c *connections) evict(in *list.List, fits func(*connection) bool) bool {
	for e := in.Front(); e != nil; e = e.Next() {
		if o := e.Value.(*connection); fits(o) {
			c.forget(o)
			_ = o.conn.Close()
			return true
		}
	}

	return false
}

// move appends the connection to a list, unless it is already in that list.
func (o *connection) move(to *list.List) {
	if o.in == to {
		return
	}

	if o.in != nil {
		o.in.Remove(o.at)
	}

	o.in = to
	o.at = to.PushBack(o)
}

// forget drops a connection. The caller holds mu.
func (c *connections) forget(o *connection) {
	o.in.Remove(o.at)
	delete(c.open, o.conn)
	c.counts[o.from]--
	if c.counts[o.from] == 0 {
		delete(c.counts, o.from)
	}
}

// track implements http.Server.ConnState.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	if encrypted, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = encrypted.NetConn() // the one that admit saw
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	o := c.open[conn]
	if o == nil {
		return
	}

	switch state {
	case http.StateActive:
		o.move(c.busy)
	case http.StateIdle:
		o.move(c.idle)
	case http.StateClosed, http.StateHijacked:
		c.forget(o)
	}
}
