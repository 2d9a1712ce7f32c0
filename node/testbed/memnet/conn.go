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

func (p *pipe) updateAndWake(f func()) {
	p.mu.Lock()
	f()
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *pipe) close() { p.updateAndWake(func() { p.closed = true }) }

type conn struct {
	localHost, remoteHost *Host
	readPipe, writePipe   *pipe
	localAddr, remoteAddr net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	for p := c.readPipe; ; {
		p.mu.Lock()
		n := copy(b, p.data)
		p.data = p.data[n:]
		closed := p.closed
		deadline := p.deadline
		p.mu.Unlock()
		var timeout <-chan time.Time
		switch {
		case n > 0 || len(b) == 0:
			return n, nil
		case closed:
			return 0, io.EOF
		case !deadline.IsZero() && time.Until(deadline) <= 0:
			return 0, os.ErrDeadlineExceeded
		case !deadline.IsZero():
			timeout = time.After(time.Until(deadline))
		}

		select {
		case <-p.wake:
		case <-timeout:
		}
	}
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.writePipe.updateAndWake(func() {
		if c.writePipe.closed {
			err = &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
		} else {
			n = len(b)
			c.writePipe.data = append(c.writePipe.data, b...)
		}
	})

	return n, err
}

func (c *conn) Close() error {
	c.readPipe.updateAndWake(func() {
		c.readPipe.closed = true
		c.readPipe.data = nil
	})

	c.writePipe.close()
	c.localHost.Network.mu.Lock()
	defer c.localHost.Network.mu.Unlock()

	delete(c.localHost.Network.conns, c)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.readPipe.updateAndWake(func() { c.readPipe.deadline = t })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.localAddr }
func (c *conn) RemoteAddr() net.Addr             { return c.remoteAddr }
