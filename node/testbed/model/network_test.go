package model_test

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// A network connects hosts in memory, without delay. A real socket would stop the fake clock.
type network struct {
	mu        sync.Mutex
	listeners map[string]*listener
	conns     map[*conn]bool // the dialling ends
	dials     int
}

// A host is one machine. It implements the network of node.Environment.
type host struct {
	*network
	side int // hosts reach each other if they are on the same side, or if one is on side 0; guarded by mu
}

func (h *host) reaches(other *host) bool {
	return h.side == other.side || h.side == 0 || other.side == 0
}

// move puts hosts on other sides and breaks the connections that cross.
func (n *network) move(sides map[*host]int) {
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

func (h *host) Listen(address string) (net.Listener, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners[address] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{host: h, addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), queue: make(chan net.Conn, 256)}
	h.listeners[address] = l
	return l, nil
}

func (h *host) Dial(_ context.Context, address string) (net.Conn, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.listeners[address]
	if l == nil || !h.reaches(l.host) || len(l.queue) == cap(l.queue) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	h.dials++
	local := &net.TCPAddr{IP: l.addr.IP, Port: 32768 + h.dials%32768}
	there, back := &pipe{wake: make(chan struct{}, 1)}, &pipe{wake: make(chan struct{}, 1)}
	c := &conn{from: h, to: l.host, in: back, out: there, local: local, remote: l.addr}
	h.conns[c] = true
	l.queue <- &conn{from: l.host, to: h, in: there, out: back, local: l.addr, remote: local}
	return c, nil
}

type listener struct {
	host  *host
	addr  *net.TCPAddr
	queue chan net.Conn
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.queue; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.host.mu.Lock()
	open := l.host.listeners[l.addr.String()] == l
	if open {
		delete(l.host.listeners, l.addr.String())
		close(l.queue)
	}
	l.host.mu.Unlock()
	for c := range l.queue {
		c.Close()
	}
	return nil
}

// A pipe is one direction of a connection. Its buffer has no limit, so a write never blocks. It has one reader.
type pipe struct {
	mu       sync.Mutex
	data     []byte
	closed   bool
	deadline time.Time
	wake     chan struct{}
}

func (p *pipe) change(f func()) {
	p.mu.Lock()
	f()
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *pipe) close() { p.change(func() { p.closed = true }) }

type conn struct {
	from, to      *host
	in, out       *pipe
	local, remote net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	for p := c.in; ; {
		p.mu.Lock()
		n := copy(b, p.data)
		p.data = p.data[n:]
		closed, deadline := p.closed, p.deadline
		p.mu.Unlock()
		var late <-chan time.Time
		switch {
		case n > 0 || len(b) == 0:
			return n, nil
		case closed:
			return 0, io.EOF
		case !deadline.IsZero() && time.Until(deadline) <= 0:
			return 0, os.ErrDeadlineExceeded
		case !deadline.IsZero():
			late = time.After(time.Until(deadline))
		}
		select {
		case <-p.wake:
		case <-late:
		}
	}
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.out.change(func() {
		if c.out.closed {
			err = &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
		} else {
			n, c.out.data = len(b), append(c.out.data, b...)
		}
	})
	return n, err
}

func (c *conn) Close() error {
	c.in.change(func() { c.in.closed, c.in.data = true, nil })
	c.out.close()
	c.from.mu.Lock()
	defer c.from.mu.Unlock()
	delete(c.from.conns, c)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.deadline = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.local }
func (c *conn) RemoteAddr() net.Addr             { return c.remote }
