package transport

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/trust"
)

const (
	// MaxConnsPerKind bounds the connections to one member for one kind of call; further calls
	// wait. The bound is per kind so that writes that wait for Raft do not delay clock checks. A
	// backlog.ForwardLimiter must not be able to fill it.
	MaxConnsPerKind = 128
	// maxCallerConns bounds the connections from one member.
	maxCallerConns = 4 * MaxConnsPerKind
	// maxCallerBytes bounds the requests of one member that are in progress.
	maxCallerBytes = 32 << 20
	// idleTimeout is how long the caller keeps an idle connection. The listener keeps it longer, so
	// that no call races with its close.
	idleTimeout = time.Minute
	// callTimeout bounds a call, in addition to its transfer time at minBandwidth.
	callTimeout = 30 * time.Second
	// minBandwidth is the slowest link, in bytes per second, that carries a call of any size.
	minBandwidth = 128 << 10
)

// A CallPort is the Link of a running cluster. It sends calls as HTTP/1.1 over mutually
// authenticated connections. net/http keeps the connections open and propagates cancellation.
type CallPort struct {
	table   *Table
	connect func(id string, timeout time.Duration) (net.Conn, error)
	clients map[string]*http.Transport // by kind

	server   http.Server
	listener connListener
	ended    chan struct{} // closed when the server has stopped

	mu     sync.Mutex
	quotas map[string]*quota // by member; bounded by the members that the cluster ever had
}

// A quota bounds the connections and the request bytes of one calling member.
type quota struct{ conns, bytes *semaphore.Weighted }

// OpenCalls serves t on the connections given to ServeConn, and dials other members with connect.
// The CallPort sends only kinds that t has.
func OpenCalls(t *Table, connect func(id string, timeout time.Duration) (net.Conn, error), log *slog.Logger) *CallPort {
	p := &CallPort{
		table:    t,
		connect:  connect,
		clients:  map[string]*http.Transport{},
		quotas:   map[string]*quota{},
		listener: connListener{conns: make(chan net.Conn), closed: make(chan struct{})},
		ended:    make(chan struct{}),
	}
	for kind := range t.handlers {
		p.clients[kind] = &http.Transport{
			DialContext:         p.dial,
			DisableCompression:  true,
			MaxConnsPerHost:     MaxConnsPerKind,
			MaxIdleConnsPerHost: MaxConnsPerKind,
			IdleConnTimeout:     idleTimeout,
		}
	}

	p.server = http.Server{
		Handler:           p,
		ReadHeaderTimeout: StepTimeout,
		IdleTimeout:       2 * idleTimeout,
		MaxHeaderBytes:    4 << 10,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, callerKey{}, c.(*callerConn))
		},
	}

	go func() {
		defer close(p.ended)
		_ = p.server.Serve(p.listener) // until Close
	}()

	return p
}

// Close waits up to timeout for pending calls and closes all connections. Call it once.
func (p *CallPort) Close(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	if p.server.Shutdown(ctx) != nil {
		_ = p.server.Close()
	}

	<-p.ended
	for _, c := range p.clients {
		c.CloseIdleConnections()
	}
}

// Call implements Link.
func (p *CallPort) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	client := p.clients[kind]
	if client == nil {
		return nil, fmt.Errorf("%w: there is no call %q", ErrNotReached, kind)
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout+time.Duration(len(request)/minBandwidth)*time.Second)
	defer cancel()

	q, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		"http://"+hex.EncodeToString([]byte(to))+"/"+kind,
		bytes.NewReader(request),
	)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNotReached, err)
	}

	resp, err := client.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	switch {
	case err != nil:
		return nil, err
	case len(response) > maxResponse:
		return nil, fmt.Errorf("a response of more than %d bytes", maxResponse)
	case resp.StatusCode == http.StatusOK:
		return response, nil
	case resp.StatusCode == http.StatusUnprocessableEntity:
		return nil, &trust.Refusal{Code: trust.RefusalCode(resp.Header.Get(refusalHeader)), Detail: string(response)}
	}

	return nil, fmt.Errorf("%s says: %.1000s", to, response)
}

// refusalHeader carries the code of a refusal; the detail is the body.
const refusalHeader = "Refusal"

// dial connects to the member that a call's URL names.
func (p *CallPort) dial(_ context.Context, _, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	id, err := hex.DecodeString(host)
	if err != nil {
		return nil, err
	}

	conn, err := p.connect(string(id), StepTimeout)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotReached, err)
	}

	return conn, nil
}

// A callerConn is a connection on which a member calls this node.
type callerConn struct {
	net.Conn
	from  string
	quota *quota
	leave func()
}

type callerKey struct{} // of the *guestConn in a request's context

// Close releases the quota and closes the connection. It is idempotent.
func (c *callerConn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// ServeConn takes ownership of a member's connection and serves calls on it in the background.
func (p *CallPort) ServeConn(conn net.Conn, from string) error {
	p.mu.Lock()
	g := p.quotas[from]
	if g == nil {
		g = &quota{conns: semaphore.NewWeighted(maxCallerConns), bytes: semaphore.NewWeighted(maxCallerBytes)}
		p.quotas[from] = g
	}

	p.mu.Unlock()
	if !g.conns.TryAcquire(1) {
		conn.Close()
		return fmt.Errorf("%s has %d connections for calls already", from, maxCallerConns)
	}

	c := &callerConn{Conn: conn, from: from, quota: g, leave: sync.OnceFunc(func() { g.conns.Release(1) })}
	select {
	case p.listener.conns <- c:
		return nil
	case <-p.listener.closed:
		c.Close()
		return net.ErrClosed
	}
}

// connListener passes the connections from ServeConn to the server.
type connListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

// Accept returns the next connection.
func (t connListener) Accept() (net.Conn, error) {
	select {
	case conn := <-t.conns:
		return conn, nil
	case <-t.closed:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept. The server calls it once.
func (t connListener) Close() error {
	close(t.closed)
	return nil
}

// Addr returns an empty address, because another listener accepted the connections.
func (t connListener) Addr() net.Addr { return &net.TCPAddr{} }

// ServeHTTP serves one call.
func (p *CallPort) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	caller := q.Context().Value(callerKey{}).(*callerConn)
	response, err := p.serve(http.NewResponseController(w), q, caller)
	status := http.StatusOK
	w.Header().Set("Content-Type", "application/cbor")
	if refusal, refused := trust.AsRefusal(err); refused {
		w.Header().Set(refusalHeader, string(refusal.Code))
		status = http.StatusUnprocessableEntity
		response = []byte(refusal.Detail)
	} else if err != nil {
		status = http.StatusInternalServerError
		response = []byte(err.Error())
	}

	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(callTimeout))
	w.WriteHeader(status)
	_, _ = w.Write(response) // the caller sees the failure itself
}

func (p *CallPort) serve(control *http.ResponseController, q *http.Request, caller *callerConn) ([]byte, error) {
	// also bounds draining the body after a refusal
	if err := control.SetReadDeadline(time.Now().Add(StepTimeout)); err != nil {
		return nil, err
	}

	if q.ContentLength < 0 || q.ContentLength > MaxRequest {
		return nil, trust.Refuse(trust.TooLarge, "a call of %d bytes, want at most %d", q.ContentLength, MaxRequest)
	}

	if err := caller.quota.bytes.Acquire(q.Context(), q.ContentLength); err != nil {
		return nil, err
	}

	defer caller.quota.bytes.Release(q.ContentLength)

	request := make([]byte, q.ContentLength)
	for rest := request; len(rest) > 0; {
		piece := rest[:min(len(rest), pieceBytes)]
		if err := control.SetReadDeadline(time.Now().Add(StepTimeout)); err != nil {
			return nil, err
		}

		if _, err := io.ReadFull(q.Body, piece); err != nil {
			return nil, fmt.Errorf("reading a call: %w", err)
		}

		rest = rest[len(piece):]
	}

	// From here on the server reads in the background to detect cancellation, however long the
	// handler takes.
	if err := control.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}

	if _, err := q.Body.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return nil, trust.Refuse(trust.Malformed, "a call is longer than its declared length")
	}

	return p.table.Serve(q.Context(), caller.from, strings.TrimPrefix(q.URL.Path, "/"), request)
}
