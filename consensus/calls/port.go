package calls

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

	"github.com/hutong-project/hutong/consensus/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// atOnce bounds the connections to one member for one kind of call. Further calls wait for one that ends. Each kind
	// has its own, so that writes which wait for Raft delay no question about the clock.
	maxConnsPerKind = 64
	// maxGuestConns bounds the connections for calls from one member.
	maxCallerConns = 256
	// maxGuestBytes bounds the requests of one member that are read or worked on at a time.
	maxCallerBytes = 32 << 20
	// idle is how long a connection without a call is kept. The listening side keeps it longer, so that no call meets a
	// connection that is just being closed.
	idleTimeout = time.Minute
	// within bounds a call, on top of the time that its bytes take on the slowest line.
	callTimeout = 30 * time.Second
	// slowestLine is the line in bytes a second that a call of any size still gets over.
	minBandwidth = 128 << 10
)

// A Port is the Link of a running cluster: calls travel as HTTP/1.1 over connections whose two ends have proved who they
// are. net/http keeps them open, and tells each side when the other gives up.
type Port struct {
	table   *Table
	connect func(id string, timeout time.Duration) (net.Conn, error)
	clients map[string]*http.Transport // by kind

	server   http.Server
	listener connListener
	ended    chan struct{} // once the server has ended

	mu     sync.Mutex
	quotas map[string]*quota // by member; never more than the cluster ever had
}

// A quota bounds the connections and the request bytes of one calling member.
type quota struct{ conns, bytes *semaphore.Weighted }

// Open starts to answer the calls of a table on the connections that Take is given. Calls to other members go over those that
// connect makes.
func Open(t *Table, connect func(id string, timeout time.Duration) (net.Conn, error), log *slog.Logger) *Port {
	p := &Port{
		table: t, connect: connect, clients: map[string]*http.Transport{}, quotas: map[string]*quota{},
		listener: connListener{conns: make(chan net.Conn), closed: make(chan struct{})}, ended: make(chan struct{}),
	}
	for kind := range t.handlers {
		p.clients[kind] = &http.Transport{
			DialContext: p.dial, DisableCompression: true,
			MaxConnsPerHost: maxConnsPerKind, MaxIdleConnsPerHost: maxConnsPerKind, IdleConnTimeout: idleTimeout,
		}
	}
	p.server = http.Server{
		Handler: p, ReadHeaderTimeout: wire.StepTimeout, IdleTimeout: 2 * idleTimeout, MaxHeaderBytes: 4 << 10,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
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

// Close answers the calls that were taken, for as long as patience, and ends all connections. It is called once.
func (p *Port) Close(patience time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if p.server.Shutdown(ctx) != nil {
		_ = p.server.Close()
	}
	<-p.ended
	for _, c := range p.clients {
		c.CloseIdleConnections()
	}
}

// Call is Link's.
func (p *Port) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	client := p.clients[kind]
	if client == nil {
		return nil, fmt.Errorf("%w: there is no call %q", ErrNotReached, kind)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout+time.Duration(len(request)/minBandwidth)*time.Second)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+hex.EncodeToString([]byte(to))+"/"+kind, bytes.NewReader(request))
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNotReached, err)
	}
	response, err := client.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxResponse+1))
	switch {
	case err != nil:
		return nil, err
	case len(answer) > maxResponse:
		return nil, fmt.Errorf("an answer of more than %d bytes", maxResponse)
	case response.StatusCode == http.StatusOK:
		return answer, nil
	case response.StatusCode == http.StatusUnprocessableEntity:
		return nil, &trust.Refusal{Code: trust.RefusalCode(response.Header.Get(refusalHeader)), Detail: string(answer)}
	}
	return nil, fmt.Errorf("%s says: %.1000s", to, answer)
}

// refusalHeader carries the code of a refusal; the detail is the body.
const refusalHeader = "Refusal"

// dial connects to the member that a call's URL names.
func (p *Port) dial(_ context.Context, _, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	id, err := hex.DecodeString(host)
	if err != nil {
		return nil, err
	}
	conn, err := p.connect(string(id), wire.StepTimeout)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotReached, err)
	}
	return conn, nil
}

// A guestConn is a connection on which a member calls this node.
type callerConn struct {
	net.Conn
	from  string
	quota *quota
	leave func()
}

type callerKey struct{} // of the *guestConn in a request's context

// Close ends the connection. It may be called again.
func (c *callerConn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// Take serves a connection of a member, and closes it when that is over.
func (p *Port) ServeConn(conn net.Conn, from string) error {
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

// taken is the net.Listener of the server: connections come from Take.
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

// Close ends Accept. The server calls it once.
func (t connListener) Close() error {
	close(t.closed)
	return nil
}

// Addr is of no address: the connections came to another port.
func (t connListener) Addr() net.Addr { return &net.TCPAddr{} }

// ServeHTTP answers one call.
func (p *Port) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	caller := q.Context().Value(callerKey{}).(*callerConn)
	answer, err := p.serve(http.NewResponseController(w), q, caller)
	status := http.StatusOK
	w.Header().Set("Content-Type", "application/cbor")
	if refusal, refused := trust.AsRefusal(err); refused {
		w.Header().Set(refusalHeader, string(refusal.Code))
		status, answer = http.StatusUnprocessableEntity, []byte(refusal.Detail)
	} else if err != nil {
		status, answer = http.StatusInternalServerError, []byte(err.Error())
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(callTimeout))
	w.WriteHeader(status)
	_, _ = w.Write(answer) // who does not read it learns nothing
}

func (p *Port) serve(control *http.ResponseController, q *http.Request, caller *callerConn) ([]byte, error) {
	if err := control.SetReadDeadline(time.Now().Add(wire.StepTimeout)); err != nil { // also for what the server reads after a refusal
		return nil, err
	}
	if q.ContentLength < 0 || q.ContentLength > maxRequest {
		return nil, trust.Refuse(trust.TooLarge, "a call of %d bytes, want at most %d", q.ContentLength, maxRequest)
	}
	if err := caller.quota.bytes.Acquire(q.Context(), q.ContentLength); err != nil {
		return nil, err
	}
	defer caller.quota.bytes.Release(q.ContentLength)
	request := make([]byte, q.ContentLength)
	for rest := request; len(rest) > 0; {
		piece := rest[:min(len(rest), wire.PieceBytes)]
		if err := control.SetReadDeadline(time.Now().Add(wire.StepTimeout)); err != nil {
			return nil, err
		}
		if _, err := io.ReadFull(q.Body, piece); err != nil {
			return nil, fmt.Errorf("reading a call: %w", err)
		}
		rest = rest[len(piece):]
	}
	// From here on the server reads ahead to notice when the caller gives up, however long the answer takes.
	if err := control.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}
	if _, err := q.Body.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return nil, trust.Refuse(trust.Malformed, "a call that is longer than it says")
	}
	return p.table.Serve(q.Context(), caller.from, strings.TrimPrefix(q.URL.Path, "/"), request)
}
