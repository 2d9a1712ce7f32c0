package httpapi

import (
	"container/list"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"github.com/hutong-project/hutong/federation/subscriber"
)

// The usual bounds of open connections. A front end that carries all clients has one address.
const (
	maxConnections = 4096
	maxPerAddress  = 1024
)

// connections bounds how many connections are open, all together and of one address. Who comes when there is no room
// takes the place of the connection that has been idle for longest, or has never asked anything. Where none is idle it takes that of the
// longest request of the address with most connections; else the new one is closed. An address takes no place from one that has
// fewer, so that a few which send their requests slowly keep nobody out.
type connections struct {
	most, mostPerAddress int

	mu     sync.Mutex
	open   map[net.Conn]*connection
	counts map[netip.Prefix]int
	idle   *list.List // of *connection, the one that has rested longest first
	busy   *list.List // of *connection, the one whose request began first first
}

type connection struct {
	conn net.Conn
	from netip.Prefix
	in   *list.List // idle, or busy: a request is being read or answered
	at   *list.Element
}

func newConnections(most, mostPerAddress int) *connections {
	return &connections{
		most: most, mostPerAddress: mostPerAddress,
		open: map[net.Conn]*connection{}, counts: map[netip.Prefix]int{}, idle: list.New(), busy: list.New(),
	}
}

// A bounded listener hands on the connections that there is room for.
type bounded struct {
	net.Listener
	connections *connections
}

// Accept is net.Listener.Accept.
func (b bounded) Accept() (net.Conn, error) {
	for {
		conn, err := b.Listener.Accept()
		if err != nil || b.connections.admit(conn) {
			return conn, err
		}
		_ = conn.Close()
	}
}

// admit makes room for a connection and notes it, or reports that there is none.
func (c *connections) admit(conn net.Conn) bool {
	from := callerOf(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts[from] >= c.mostPerAddress && !c.evict(c.idle, func(o *connection) bool { return o.from == from }) {
		return false
	}
	if len(c.open) >= c.most && !c.evict(c.idle, func(o *connection) bool { return c.counts[o.from]+1 >= c.counts[from] }) {
		largest, ok := aboveFairShare(from, c.counts)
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

// evict closes the first connection in a list that fits. The caller holds mu.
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

// move puts a connection at the end of a list, unless it is in it.
func (o *connection) move(to *list.List) {
	if o.in == to {
		return
	}
	if o.in != nil {
		o.in.Remove(o.at)
	}
	o.in, o.at = to, to.PushBack(o)
}

// forget drops a connection. The caller holds mu.
func (c *connections) forget(o *connection) {
	o.in.Remove(o.at)
	delete(c.open, o.conn)
	if c.counts[o.from]--; c.counts[o.from] == 0 {
		delete(c.counts, o.from)
	}
}

// follow is http.Server.ConnState.
func (c *connections) follow(conn net.Conn, state http.ConnState) {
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

// callerOf returns what is counted as one address with host:port; the zero value for what is none.
func callerOf(hostPort string) netip.Prefix {
	a, _ := netip.ParseAddrPort(hostPort) // the zero value beside an error
	return subscriber.Of(a.Addr())
}
