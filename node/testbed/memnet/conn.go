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
	mu        sync.Mutex
	data      []byte    // has arrived
	inFlight  []segment // in the order of writing
	queued    []byte    // waits for the links
	isSending bool      // conn.sendQueued is running or scheduled
	closed    bool
	deadline  time.Time
	wake      chan struct{}
}

// A segment is data that cannot be read before arrivesAt.
type segment struct {
	data      []byte
	arrivesAt time.Time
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

// abort closes the pipe and drops the data that has not arrived.
func (p *pipe) abort() {
	p.updateAndWake(func() {
		p.closed = true
		p.queued = nil
		p.inFlight = nil
	})
}

// dispatch puts the first size queued bytes in flight. The caller holds mu.
func (p *pipe) dispatch(size int, arrivesAt time.Time) {
	if len(p.queued) < size {
		return // the pipe was aborted
	}

	p.inFlight = append(p.inFlight, segment{p.queued[:size], arrivesAt})
	p.queued = p.queued[size:]
	p.collectArrivals() // without a delay, a network partition must not drop the data
}

// collectArrivals moves the segments that have arrived to data. It returns when the next segment
// arrives, or zero if there is none. The caller holds mu.
func (p *pipe) collectArrivals() (nextArrivalAt time.Time) {
	for ; len(p.inFlight) > 0; p.inFlight = p.inFlight[1:] {
		next := p.inFlight[0]
		if next.arrivesAt.After(time.Now()) {
			return next.arrivesAt
		}

		p.data = append(p.data, next.data...)
	}

	return time.Time{}
}

type conn struct {
	localHost, remoteHost *Host
	readPipe, writePipe   *pipe
	localAddr, remoteAddr net.Addr
}

func (c *conn) Read(b []byte) (int, error) {
	for p := c.readPipe; ; {
		p.mu.Lock()
		nextArrivalAt := p.collectArrivals()
		n := copy(b, p.data)
		p.data = p.data[n:]
		closed := p.closed && len(p.inFlight) == 0 && len(p.queued) == 0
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

		var arrival <-chan time.Time
		if !nextArrivalAt.IsZero() {
			arrival = time.After(time.Until(nextArrivalAt))
		}

		select {
		case <-p.wake:
		case <-arrival:
		case <-timeout:
		}
	}
}

func (c *conn) Write(b []byte) (_ int, err error) {
	p := c.writePipe
	mustStartSending := false
	p.updateAndWake(func() {
		switch {
		case p.closed:
			err = &net.OpError{Op: "write", Net: "tcp", Err: syscall.EPIPE}
		case c.localHost.hasLink && c.remoteHost.hasLink && c.localHost != c.remoteHost:
			p.queued = append(p.queued, b...)
			mustStartSending = !p.isSending
			p.isSending = true
		default:
			p.data = append(p.data, b...)
		}
	})

	if err != nil {
		return 0, err
	}

	if mustStartSending {
		c.sendQueued()
	}

	return len(b), nil
}

func (c *conn) Close() error {
	c.readPipe.abort()
	c.readPipe.updateAndWake(func() { c.readPipe.data = nil })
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
