package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A pipe is one direction of a connection. Its buffer has no limit, so a write never blocks. It has
// one reader.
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
	from, to      *Host
	in, out       *pipe
	local, remote net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	for p := c.in; ; {
		p.mu.Lock()
		n := copy(b, p.data)
		p.data = p.data[n:]
		closed := p.closed
		deadline := p.deadline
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
			n = len(b)
			c.out.data = append(c.out.data, b...)
		}
	})

	return n, err
}

func (c *conn) Close() error {
	c.in.change(func() {
		c.in.closed = true
		c.in.data = nil
	})

	c.out.close()
	c.from.Network.mu.Lock()
	defer c.from.Network.mu.Unlock()

	delete(c.from.Network.conns, c)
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
