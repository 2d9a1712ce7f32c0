// Package memnet is a network in memory, for tests that run in fake time with testing/synctest. The
// fake clock advances only while all goroutines of the test (its bubble) wait for each other, so a
// goroutine that waits on a real socket would stop it.
//
// Connections behave like TCP without delay or loss, and a write never blocks, except after
// DialUnbuffered. An address is an IP address and a port; there are no names. All methods are safe
// for concurrent use. A Network must not be shared between bubbles.
package memnet

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"syscall"
)

// A Network connects hosts. Its own Listen and Dial are those of a host that no network partition
// affects, such as the test's.
type Network struct {
	mu        sync.Mutex
	listeners map[netip.AddrPort]*listener
	conns     map[*conn]bool // the dialling ends
	dials     int
	ports     int // the number handed out
}

// firstPort is above the ports that a test may choose itself, and below those of the dialling ends.
const firstPort = 10000

// New returns a network on which nobody listens.
func New() *Network {
	return &Network{listeners: map[netip.AddrPort]*listener{}, conns: map[*conn]bool{}}
}

// Ports returns count ports that it has not returned before. It never fails.
func (n *Network) Ports(count int) (ports []int, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for range count {
		ports = append(ports, firstPort+n.ports)
		n.ports++
	}

	return ports, nil
}

// Listen is like Host.Listen.
func (n *Network) Listen(address string) (net.Listener, error) {
	return (&Host{Network: n}).Listen(address)
}

// Dial is like Host.Dial.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&Host{Network: n}).Dial(ctx, address)
}

// DialContext is Dial for an http.Transport.
func (n *Network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.Dial(ctx, address)
}

// Server returns an HTTP server on a new port. The caller starts and closes it, as after
// httptest.NewUnstartedServer.
func (n *Network) Server(h http.Handler) *httptest.Server {
	l, _ := n.Listen("127.0.0.1:0")                                        // a new port is free
	return &httptest.Server{Listener: l, Config: &http.Server{Handler: h}} //nolint:gosec // only tests connect
}

// A Host is one machine. It implements the network of node.Environment.
type Host struct {
	Network *Network
	side    int // guarded by Network.mu
}

// NewHost returns a host on side 1.
func (n *Network) NewHost() *Host { return &Host{Network: n, side: 1} }

// Side returns the host's side of a network partition. Hosts reach each other if they are on the
// same side, or if one is on side 0.
func (h *Host) Side() int {
	h.Network.mu.Lock()
	defer h.Network.mu.Unlock()
	return h.side
}

func (h *Host) reaches(other *Host) bool {
	return h.side == other.side || h.side == 0 || other.side == 0
}

// Move puts hosts on other sides and breaks the connections that cross.
func (n *Network) Move(sides map[*Host]int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for h, side := range sides {
		h.side = side
	}

	for c := range n.conns {
		if !c.from.reaches(c.to) {
			c.in.close()
			c.out.close()
			delete(n.conns, c)
		}
	}
}

// Listen listens at address. Port 0 means a new port. It fails if the address is malformed or in use.
func (h *Host) Listen(address string) (net.Listener, error) {
	n := h.Network
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}

	if at.Port() == 0 {
		ports, _ := n.Ports(1)
		at = netip.AddrPortFrom(at.Addr(), uint16(ports[0])) //nolint:gosec // no test takes 55,000 ports
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	if n.listeners[at] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: syscall.EADDRINUSE}
	}

	l := &listener{host: h, at: at, queue: make(chan net.Conn, backlog)}
	n.listeners[at] = l
	return l, nil
}

// Dial connects to address. It is refused if nobody listens there, or if a network partition lies
// between the hosts.
func (h *Host) Dial(_ context.Context, address string) (net.Conn, error) {
	n := h.Network
	n.mu.Lock()
	defer n.mu.Unlock()

	at, _ := netip.ParseAddrPort(address) // nobody listens at a malformed address
	l := n.listeners[at]
	if l == nil || !h.reaches(l.host) || len(l.queue) == cap(l.queue) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: syscall.ECONNREFUSED}
	}

	n.dials++
	local := &net.TCPAddr{IP: at.Addr().AsSlice(), Port: 32768 + n.dials%32768}
	there := &pipe{wake: make(chan struct{}, 1)}
	back := &pipe{wake: make(chan struct{}, 1)}
	c := &conn{from: h, to: l.host, in: back, out: there, local: local, remote: l.Addr()}
	n.conns[c] = true
	l.queue <- &conn{from: l.host, to: h, in: there, out: back, local: l.Addr(), remote: local}
	return c, nil
}

// backlog is the number of connections that may wait for Accept, as on Linux.
const backlog = 4096

type listener struct {
	host  *Host
	at    netip.AddrPort
	queue chan net.Conn
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.queue; ok {
		return c, nil
	}

	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	n := l.host.Network
	n.mu.Lock()
	if n.listeners[l.at] == l {
		delete(n.listeners, l.at)
		close(l.queue)
	}

	n.mu.Unlock()
	for c := range l.queue {
		c.Close()
	}

	return nil
}
