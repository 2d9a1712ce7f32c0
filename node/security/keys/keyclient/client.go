// Package keyclient is the client of a key server (package keyserver): a separate process behind a
// unix socket that signs and decrypts without revealing the private keys, so that an intruder in a
// node cannot copy them.
//
// The client keeps a WrappedKey for each key, encrypted under the server's master key, and sends it
// with every request. Client.OpenKey turns such a file into an sm2sig.PrivateKey, which callers use
// like a local key. Each key has a Role that limits what the server will do with it.
//
// Every call has a timeout. A server that is absent, slow or gives a wrong result causes
// sm2sig.ErrUnavailable, and one that refuses causes ErrRefused. The client verifies each signature
// and each unwrapped secret. It cannot verify decrypted messages and derived keys, which carry only
// a checksum.
package keyclient

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// ErrRefused is returned when the key server works but its rules forbid the request. Repeating the
// request does not help.
var ErrRefused = errors.New("the key server refused the request")

// ErrDoubleSign is returned when a HighWaterMark forbids a signature. It wraps ErrRefused.
var ErrDoubleSign = fmt.Errorf("%w", ErrRefused)

const (
	// DefaultTimeout bounds a call if Config has no timeout.
	DefaultTimeout = 2 * time.Second
	timeoutPerMiB  = 100 * time.Millisecond // added for a long message
	reportTimeout  = 5 * time.Minute        // the key server reads its whole usage log

	// Limits on the calls in flight. Handshakes have their own quota, so that a flood of them
	// cannot block the signing of heads.
	maxConcurrentCalls      = 32
	maxConcurrentHandshakes = 8
)

// Config configures a Client.
type Config struct {
	Socket  string
	Timeout time.Duration // for one call, including the wait for a connection
	// ObserveCall may be nil. It is called after each call, concurrently. op is one of a few fixed
	// words, such as "sign".
	ObserveCall func(op string, elapsed time.Duration, err error)
}

// A Client talks to one key server. It connects on demand and is safe for concurrent use.
type Client struct {
	cfg                       Config
	callSlots, handshakeSlots chan struct{} // semaphores

	mu        sync.Mutex
	idleConns []*connection
	closed    bool
}

type connection struct {
	net.Conn
	reader *bufio.Reader
}

// New returns a Client without connecting.
func New(cfg Config) *Client {
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	return &Client{
		cfg:            cfg,
		callSlots:      make(chan struct{}, maxConcurrentCalls),
		handshakeSlots: make(chan struct{}, maxConcurrentHandshakes),
	}
}

// Close closes the idle connections. Later calls still work, each on a connection of its own.
func (c *Client) Close() {
	c.mu.Lock()
	idleConns := c.idleConns
	c.idleConns = nil
	c.closed = true
	c.mu.Unlock()
	for _, conn := range idleConns {
		_ = conn.Close()
	}
}

// call sends a request and returns the data of the key server's response, provided that isValid
// accepts it.
func (c *Client) call(role Role, request frame.Frame, isValid func(response []byte) bool) (_ []byte, err error) {
	start := time.Now()
	if c.cfg.ObserveCall != nil {
		defer func() { c.cfg.ObserveCall(request.Code.String(), time.Since(start), err) }()
	}

	timeout := c.cfg.Timeout + time.Duration(len(request.Data)>>20)*timeoutPerMiB
	if request.Code == frame.Report {
		timeout = reportTimeout
	}

	response, err := c.send(role, request, start.Add(timeout))
	switch {
	case err != nil: // %v: a caller must not mistake a missing socket for a missing key file
		return nil, fmt.Errorf("%w: %v", sm2sig.ErrUnavailable, err)
	case response.Code == frame.OK && isValid(response.Data):
		return response.Data, nil
	case response.Code == frame.Refused:
		return nil, fmt.Errorf("%w: %s", ErrRefused, sanitiseReason(response.Data))
	case response.Code == frame.DoubleSign:
		return nil, fmt.Errorf("%w: %s", ErrDoubleSign, sanitiseReason(response.Data))
	case response.Code == frame.Failed:
		return nil, fmt.Errorf("%w: %s", sm2sig.ErrUnavailable, sanitiseReason(response.Data))
	case response.Code == frame.BadCiphertext && request.Code == frame.Decrypt:
		return nil, sm2sig.ErrDecryption
	}

	return nil, fmt.Errorf("%w: invalid response", sm2sig.ErrUnavailable)
}

func sanitiseReason(reason []byte) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}

		return -1
	}, string(reason[:min(len(reason), 400)]))
}

func (c *Client) send(role Role, request frame.Frame, deadline time.Time) (frame.Frame, error) {
	slots := c.callSlots
	if role.IsForHandshakes() {
		slots = c.handshakeSlots
	}

	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-time.After(time.Until(deadline)):
		return frame.Frame{}, os.ErrDeadlineExceeded
	}

	// The key server may have stopped since an idle connection was last used. Retrying a request at
	// worst leaves an unused key in the key inventory.
	if conn := c.takeIdleConn(); conn != nil {
		if response, err := c.roundTrip(conn, request, deadline); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return response, err
		}
	}

	conn, err := (&net.Dialer{Deadline: deadline}).Dial("unix", c.cfg.Socket)
	if err != nil {
		return frame.Frame{}, err
	}

	return c.roundTrip(&connection{conn, bufio.NewReader(conn)}, request, deadline)
}

// roundTrip sends a request and reads the response. It closes conn after a failure, so that a late
// response cannot reach another call.
func (c *Client) roundTrip(
	conn *connection,
	request frame.Frame,
	deadline time.Time,
) (response frame.Frame, err error) {
	err = conn.SetDeadline(deadline)
	if err == nil {
		err = frame.Write(conn.Conn, request)
	}

	if err == nil {
		response, err = frame.Read(conn.reader)
	}

	if err != nil || conn.reader.Buffered() > 0 || !c.putIdleConn(conn) {
		_ = conn.Close()
	}

	return response, err
}

func (c *Client) takeIdleConn() (conn *connection) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if last := len(c.idleConns) - 1; last >= 0 {
		conn = c.idleConns[last]
		c.idleConns = c.idleConns[:last]
	}

	return conn
}

func (c *Client) putIdleConn(conn *connection) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.closed {
		c.idleConns = append(c.idleConns, conn)
	}

	return !c.closed
}
