// Package memnet is an in-memory network, for tests that run in fake time with testing/synctest.
// The fake clock advances only while all goroutines of the test (its bubble) wait for each other,
// so a goroutine that waits on a real socket would stop it.
//
// Connections behave like TCP without loss. They have no delay, except after Host.SetLink, and a
// write never blocks, except after DialUnbuffered. An address is an IP address and a port; there
// are no names. All methods are safe for concurrent use. A Network must not be shared between
// bubbles.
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
	mu                 sync.Mutex
	listeners          map[netip.AddrPort]*listener
	conns              map[*conn]bool // the dialling ends
	dialCount          int
	allocatedPortCount int
}

// firstPort is above the ports that a test may choose itself, and below those of the dialling ends.
const firstPort = 10000

// New returns a network on which nobody listens.
func New() *Network {
	return &Network{listeners: map[netip.AddrPort]*listener{}, conns: map[*conn]bool{}}
}

// AllocatePorts returns count ports that it has not returned before. It never fails.
func (n *Network) AllocatePorts(count int) (ports []int, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for range count {
		ports = append(ports, firstPort+n.allocatedPortCount)
		n.allocatedPortCount++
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

// NewUnstartedServer returns an HTTP server on a new port. The caller starts and closes it, as
// after httptest.NewUnstartedServer.
func (n *Network) NewUnstartedServer(h http.Handler) *httptest.Server {
	l, _ := n.Listen("127.0.0.1:0")                                        // a new port is free
	return &httptest.Server{Listener: l, Config: &http.Server{Handler: h}} //nolint:gosec // only tests connect
}

// A Host is one machine. It implements the network of node.Environment.
type Host struct {
	Network *Network
	hasLink bool // false for the Network's own Listen and Dial

	// Guarded by Network.mu.
	side               int
	link               Link
	sending, receiving direction
}

// NewHost returns a host on side 1.
func (n *Network) NewHost() *Host { return &Host{Network: n, hasLink: true, side: 1} }

// Side returns the host's side of a network partition. Hosts reach each other if they are on the
// same side, or if one is on side 0.
func (h *Host) Side() int {
	h.Network.mu.Lock()
	defer h.Network.mu.Unlock()
	return h.side
}

func (h *Host) canReach(other *Host) bool {
	return h.side == other.side || h.side == 0 || other.side == 0
}

// Partition moves hosts to the given sides, and breaks the connections that cross the network
// partition.
func (n *Network) Partition(sides map[*Host]int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	for h, side := range sides {
		h.side = side
	}

	for c := range n.conns {
		if !c.localHost.canReach(c.remoteHost) {
			c.readPipe.abort()
			c.writePipe.abort()
			delete(n.conns, c)
		}
	}
}

// Listen listens at address. Port 0 means a new port. It fails if the address is malformed or in use.
func (h *Host) Listen(address string) (net.Listener, error) {
	n := h.Network
	addrPort, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}

	if addrPort.Port() == 0 {
		ports, _ := n.AllocatePorts(1)
		addrPort = netip.AddrPortFrom(addrPort.Addr(), uint16(ports[0])) //nolint:gosec // no test takes 55,000 ports
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	if n.listeners[addrPort] != nil {
		return nil, &net.OpError{
			Op:   "listen",
			Net:  "tcp",
			Addr: net.TCPAddrFromAddrPort(addrPort),
			Err:  syscall.EADDRINUSE,
		}
	}

	l := &listener{host: h, addrPort: addrPort, acceptQueue: make(chan net.Conn, backlog)}
	n.listeners[addrPort] = l
	return l, nil
}

// Dial connects to address. It is refused if nobody listens there, or if a network partition lies
// between the hosts.
func (h *Host) Dial(_ context.Context, address string) (net.Conn, error) {
	n := h.Network
	n.mu.Lock()
	defer n.mu.Unlock()

	addrPort, _ := netip.ParseAddrPort(address) // nobody listens at a malformed address
	l := n.listeners[addrPort]
	if l == nil || !h.canReach(l.host) || len(l.acceptQueue) == cap(l.acceptQueue) {
		return nil, &net.OpError{
			Op:   "dial",
			Net:  "tcp",
			Addr: net.TCPAddrFromAddrPort(addrPort),
			Err:  syscall.ECONNREFUSED,
		}
	}

	n.dialCount++
	local := &net.TCPAddr{IP: addrPort.Addr().AsSlice(), Port: 32768 + n.dialCount%32768}
	toServer := &pipe{wake: make(chan struct{}, 1)}
	toClient := &pipe{wake: make(chan struct{}, 1)}
	c := &conn{
		localHost:  h,
		remoteHost: l.host,
		readPipe:   toClient,
		writePipe:  toServer,
		localAddr:  local,
		remoteAddr: l.Addr(),
	}
	n.conns[c] = true
	l.acceptQueue <- &conn{
		localHost:  l.host,
		remoteHost: h,
		readPipe:   toServer,
		writePipe:  toClient,
		localAddr:  l.Addr(),
		remoteAddr: local,
	}
	return c, nil
}

// backlog is the number of connections that may wait for Accept, as on Linux.
const backlog = 4096

type listener struct {
	host        *Host
	addrPort    netip.AddrPort
	acceptQueue chan net.Conn
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addrPort) }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.acceptQueue; ok {
		return c, nil
	}

	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	n := l.host.Network
	n.mu.Lock()
	if n.listeners[l.addrPort] == l {
		delete(n.listeners, l.addrPort)
		close(l.acceptQueue)
	}

	n.mu.Unlock()
	for c := range l.acceptQueue {
		_ = c.Close()
	}

	return nil
}
