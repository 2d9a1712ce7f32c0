package tlcp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultHandshakeTimeout = 10 * time.Second
	// alertTimeout bounds the wait for a peer that does not read its last alert.
	alertTimeout = time.Second
	// maxWriteBytes is the maximum amount of plaintext in one write to the network, in bytes.
	maxWriteBytes = 4 * maxPlaintext
)

// A Conn is a TLCP connection. It is safe for concurrent use. The first Read or Write runs the
// handshake.
type Conn struct {
	conn     net.Conn
	config   *Config
	isClient bool

	handshakeOnce sync.Once
	handshakeErr  error
	isEstablished atomic.Bool // set after state has been written
	state         State

	in  recordReader
	out halfConn
}

// State is the result of a handshake.
type State struct {
	Suite Suite
	// Peer is verified, and the peer has proved that it has the signing key. It is nil for an
	// anonymous client.
	Peer *Peer
}

// Client returns the client's side of a connection over conn.
func Client(conn net.Conn, config *Config) *Conn {
	return &Conn{conn: conn, config: config, isClient: true, in: recordReader{source: conn}}
}

// Server returns the server's side of a connection over conn.
func Server(conn net.Conn, config *Config) *Conn {
	return &Conn{conn: conn, config: config, in: recordReader{source: conn}}
}

// Handshake is HandshakeContext without a context.
func (c *Conn) Handshake() error { return c.HandshakeContext(context.Background()) }

// HandshakeContext runs the handshake once. Later calls wait for the handshake and return its
// result. A failure closes the connection. The connection is also closed when ctx is done or
// Config.HandshakeTimeout elapses, but this does not interrupt a private key operation.
func (c *Conn) HandshakeContext(ctx context.Context) error {
	c.handshakeOnce.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.config.HandshakeTimeout, defaultHandshakeTimeout))
		defer cancel()

		stop := context.AfterFunc(ctx, func() { _ = c.conn.Close() })
		err := (&handshake{Conn: c, ctx: ctx}).run()
		if !stop() {
			err = ctx.Err()
		}

		if err == nil {
			c.isEstablished.Store(true)
			return
		}

		c.handshakeErr = fmt.Errorf("%w: %w", ErrHandshake, err)
		if c.config.OnHandshakeError != nil {
			c.config.OnHandshakeError(c.RemoteAddr(), err)
		}

		c.abort(err)
	})

	return c.handshakeErr
}

// State returns the zero State until the handshake has succeeded.
func (c *Conn) State() State {
	if !c.isEstablished.Load() {
		return State{}
	}

	return c.state
}

// Read returns authenticated data. After the handshake, a timeout leaves the connection usable. All
// other errors are permanent.
//
// A stream that ends inside a record gives io.ErrUnexpectedEOF. As in crypto/tls, one that ends between
// records gives io.EOF even without close_notify, so the application must frame its messages.
func (c *Conn) Read(b []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}

	if len(b) == 0 {
		return 0, nil
	}

	c.in.Lock()
	defer c.in.Unlock()

	if c.in.err != nil {
		return 0, c.in.err
	}

	if len(c.in.plaintext) == 0 {
		var err error

		// Check for revocation after the read, which may have blocked for a long time.
		if c.in.plaintext, err = c.in.readRecord(recordApplicationData); err == nil && c.isPeerRevoked() {
			c.in.plaintext = nil
			err = ErrRevoked
		}

		if err != nil {
			if e, ok := errors.AsType[net.Error](err); !ok || !e.Timeout() {
				c.in.err = err
			}

			switch err.(type) {
			case localError, Alert:
				c.abort(err)
			}

			return 0, err
		}
	}

	n := copy(b, c.in.plaintext)
	c.in.plaintext = c.in.plaintext[n:]
	return n, nil
}

func (c *Conn) isPeerRevoked() bool {
	return c.state.Peer != nil && c.config.Authorities != nil && c.config.Authorities().IsRevoked(c.state.Peer)
}

var writeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Write sends b. Every error is permanent, even a timeout, because part of a record may already
// have been sent.
func (c *Conn) Write(b []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}

	if c.isPeerRevoked() {
		c.abort(ErrRevoked)
		return 0, ErrRevoked
	}

	c.out.Lock()
	defer c.out.Unlock()

	buffer := writeBuffers.Get().(*[]byte)
	defer writeBuffers.Put(buffer)

	sentBytes := 0
	for sentBytes < len(b) && c.out.err == nil {
		n := min(len(b)-sentBytes, maxWriteBytes)
		*buffer = c.out.appendRecords((*buffer)[:0], recordApplicationData, b[sentBytes:sentBytes+n])
		if _, c.out.err = c.conn.Write(*buffer); c.out.err == nil {
			sentBytes += n
		}
	}

	return sentBytes, c.out.err
}

// CloseWrite sends close_notify. The peer reads io.EOF and can still write.
func (c *Conn) CloseWrite() error {
	if err := c.Handshake(); err != nil {
		return err
	}

	c.out.Lock()
	defer c.out.Unlock()

	return c.sendFinalAlert(alertLevelWarning, alertCloseNotify)
}

// Close interrupts all calls and closes the connection. Unless a Write is running, it first spends
// up to a second on close_notify.
func (c *Conn) Close() error {
	if c.isEstablished.Load() && c.out.TryLock() {
		_ = c.sendFinalAlert(alertLevelWarning, alertCloseNotify) // the peer may be gone
		c.out.Unlock()
	}

	return c.conn.Close()
}

// abort sends the alert for err, if there is one and no Write is running, and closes the connection.
func (c *Conn) abort(err error) {
	if localErr, ok := errors.AsType[localError](err); ok && c.out.TryLock() {
		_ = c.sendFinalAlert(alertLevelFatal, localErr.alert) // the caller reports err
		c.out.Unlock()
	}

	_ = c.conn.Close()
}

// sendFinalAlert sends an alert and prevents any more writes. The caller holds c.out.
func (c *Conn) sendFinalAlert(level byte, alert Alert) error {
	if c.out.err != nil {
		return c.out.err
	}

	c.out.err = net.ErrClosed
	_ = c.conn.SetWriteDeadline(time.Now().Add(alertTimeout)) // Write reports a closed connection
	_, err := c.conn.Write(c.out.appendRecords(nil, recordAlert, []byte{level, byte(alert)}))
	return err
}

// NetConn returns the underlying connection. Reading or writing it breaks c.
func (c *Conn) NetConn() net.Conn { return c.conn }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.conn.LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.conn.RemoteAddr() }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error { return c.conn.SetDeadline(t) }

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.conn.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.conn.SetWriteDeadline(t) }
