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
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/progress"
)

const (
	// MaxConnsPerKind bounds the connections to one member for one kind of call; further calls
	// wait. The bound is per kind so that writes that wait for Raft do not delay clock checks. A
	// backlog.ForwardLimiter must not be able to fill it.
	MaxConnsPerKind = 128
	// maxCallerConns bounds the connections from one member.
	maxCallerConns = 4 * MaxConnsPerKind
	// maxCallerBytes bounds the requests of one member that are in progress, except large ones.
	maxCallerBytes = 32 << 20
	// largeRequestBytes is the size above which a request is large. The large requests of a member
	// share MaxRequestBytes, so that a trust list that waits for its turn delays no revocation.
	largeRequestBytes = 4 << 20
	// idleTimeout is how long the caller keeps an idle connection. The listener keeps it longer, so
	// that no call races with its close.
	idleTimeout = time.Minute
	// callTimeout is how long a call may make no progress. See also WaitWhileProcessing.
	callTimeout = 30 * time.Second
)

// A CallPort is the Link of a running cluster. It sends calls as HTTP/1.1 over mutually
// authenticated connections. net/http keeps the connections open and propagates cancellation.
type CallPort struct {
	handlers         *HandlerTable
	dialMember       func(id string, timeout time.Duration) (net.Conn, error)
	transportsByKind map[string]*http.Transport

	server       http.Server
	listener     connListener
	serverDoneCh chan struct{} // closed when the server has stopped

	mu             sync.Mutex
	quotasByMember map[string]*callerQuota // bounded by the number of members that the cluster has ever had
}

// A callerQuota bounds the connections and the request bytes of one calling member.
type callerQuota struct{ conns, bytes, largeBytes *semaphore.Weighted }

// NewCallPort serves handlers on the connections given to ServeConn, and dials other members with
// dialMember. The CallPort sends only the kinds of calls that have a handler.
func NewCallPort(
	handlers *HandlerTable,
	dialMember func(id string, timeout time.Duration) (net.Conn, error),
	log *slog.Logger,
) *CallPort {
	p := &CallPort{
		handlers:         handlers,
		dialMember:       dialMember,
		transportsByKind: map[string]*http.Transport{},
		quotasByMember:   map[string]*callerQuota{},
		listener:         connListener{connCh: make(chan net.Conn), closedCh: make(chan struct{})},
		serverDoneCh:     make(chan struct{}),
	}
	for kind := range handlers.handlers {
		p.transportsByKind[kind] = &http.Transport{
			DialContext:         p.dialURLHost,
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
			return context.WithValue(ctx, callerConnKey{}, c.(*callerConn))
		},
	}

	go func() {
		defer close(p.serverDoneCh)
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

	<-p.serverDoneCh
	for _, c := range p.transportsByKind {
		c.CloseIdleConnections()
	}
}

// WaitWhileProcessing returns a context for a call whose handler may work for any time. The called
// node reports after each StepTimeout that the handler is still running, and each report restarts the
// call's timeout.
func WaitWhileProcessing(ctx context.Context) context.Context {
	return context.WithValue(ctx, waitWhileProcessingKey{}, true)
}

type waitWhileProcessingKey struct{}

// Call implements Link.
func (p *CallPort) Call(ctx context.Context, memberID, kind string, request []byte) ([]byte, error) {
	httpTransport := p.transportsByKind[kind]
	if httpTransport == nil {
		return nil, fmt.Errorf("%w: unknown call %q", ErrNotReached, kind)
	}

	ctx, meter, cancel := progress.WithTimeout(ctx, callTimeout)
	defer cancel()

	if ctx.Value(waitWhileProcessingKey{}) != nil {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			Got1xxResponse: func(int, textproto.MIMEHeader) error {
				meter.KeepAlive()
				return nil
			},
		})
	}

	req, err := http.NewRequestWithContext(
		ctx,
		http.MethodPost,
		"http://"+hex.EncodeToString([]byte(memberID))+"/"+kind,
		bytes.NewReader(request),
	)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNotReached, err)
	}

	if len(request) > progress.Step { // net/http sends a plain bytes.Reader together with the header
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(meter.Reader(bytes.NewReader(request))), nil }
		req.Body, _ = req.GetBody()
	}

	resp, err := httpTransport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	response, err := io.ReadAll(meter.Reader(io.LimitReader(resp.Body, maxResponseBytes+1)))
	switch {
	case err != nil:
		return nil, err
	case len(response) > maxResponseBytes:
		return nil, fmt.Errorf("the response exceeds %d bytes", maxResponseBytes)
	case resp.StatusCode == http.StatusOK:
		return response, nil
	case resp.StatusCode == http.StatusUnprocessableEntity:
		return nil, &trust.Refusal{Code: trust.RefusalCode(resp.Header.Get(refusalHeader)), Detail: string(response)}
	}

	return nil, fmt.Errorf("%s returned an error: %.1000s", memberID, response)
}

// refusalHeader carries the code of a refusal; the detail is the body.
const refusalHeader = "Refusal"

// dialURLHost connects to the member that a call's URL names.
func (p *CallPort) dialURLHost(_ context.Context, _, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	id, err := hex.DecodeString(host)
	if err != nil {
		return nil, err
	}

	conn, err := p.dialMember(string(id), StepTimeout)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotReached, err)
	}

	return conn, nil
}

// A callerConn is a connection on which a member calls this node.
type callerConn struct {
	net.Conn
	callerID     string
	quota        *callerQuota
	releaseQuota func()
}

type callerConnKey struct{} // context key for a request's *callerConn

// Close releases the quota and closes the connection. It is idempotent.
func (c *callerConn) Close() error {
	c.releaseQuota()
	return c.Conn.Close()
}

// ServeConn takes ownership of a member's connection and serves calls on it in the background.
func (p *CallPort) ServeConn(conn net.Conn, callerID string) error {
	p.mu.Lock()
	quota := p.quotasByMember[callerID]
	if quota == nil {
		quota = &callerQuota{
			conns:      semaphore.NewWeighted(maxCallerConns),
			bytes:      semaphore.NewWeighted(maxCallerBytes),
			largeBytes: semaphore.NewWeighted(MaxRequestBytes),
		}
		p.quotasByMember[callerID] = quota
	}

	p.mu.Unlock()
	if !quota.conns.TryAcquire(1) {
		_ = conn.Close()
		return fmt.Errorf("%s has reached the limit of %d connections for calls", callerID, maxCallerConns)
	}

	c := &callerConn{
		Conn:         conn,
		callerID:     callerID,
		quota:        quota,
		releaseQuota: sync.OnceFunc(func() { quota.conns.Release(1) }),
	}
	select {
	case p.listener.connCh <- c:
		return nil
	case <-p.listener.closedCh:
		_ = c.Close()
		return net.ErrClosed
	}
}

// connListener passes the connections from ServeConn to the server.
type connListener struct {
	connCh   chan net.Conn
	closedCh chan struct{}
}

// Accept returns the next connection.
func (l connListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.connCh:
		return conn, nil
	case <-l.closedCh:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept. The server calls it once.
func (l connListener) Close() error {
	close(l.closedCh)
	return nil
}

// Addr returns an empty address, because another listener accepted the connections.
func (l connListener) Addr() net.Addr { return &net.TCPAddr{} }

// ServeHTTP serves one call.
func (p *CallPort) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	caller := r.Context().Value(callerConnKey{}).(*callerConn)
	response, err := p.serveCall(w, r, caller)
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

	restartTimeout := func() { restartWriteTimeout(w) }
	restartTimeout()
	w.WriteHeader(status)
	_, _ = progress.NewMeter(restartTimeout).Writer(w).Write(response) // the caller sees the failure itself
}

func restartWriteTimeout(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(callTimeout))
}

// reportProcessing sends the interim status 102 after each StepTimeout, until stop is called. Nothing
// else may use w meanwhile.
func reportProcessing(w http.ResponseWriter) (stop func()) {
	stopCh := make(chan struct{})
	stoppedCh := make(chan struct{})
	timer := time.AfterFunc(StepTimeout, func() { // most calls return earlier, and need no goroutine
		defer close(stoppedCh)
		for {
			restartWriteTimeout(w)
			w.WriteHeader(http.StatusProcessing)
			select {
			case <-time.After(StepTimeout):
			case <-stopCh:
				return
			}
		}
	})

	return func() {
		close(stopCh)
		if !timer.Stop() {
			<-stoppedCh
		}
	}
}

func (p *CallPort) serveCall(w http.ResponseWriter, r *http.Request, caller *callerConn) ([]byte, error) {
	controller := http.NewResponseController(w)

	// also bounds draining the body after a refusal
	if err := controller.SetReadDeadline(time.Now().Add(StepTimeout)); err != nil {
		return nil, err
	}

	if r.ContentLength < 0 || r.ContentLength > MaxRequestBytes {
		return nil, trust.Refuse(trust.TooLarge, "call size is %d bytes, must be at most %d",
			r.ContentLength, MaxRequestBytes)
	}

	byteQuota := caller.quota.bytes
	if r.ContentLength > largeRequestBytes {
		byteQuota = caller.quota.largeBytes
	}

	if err := byteQuota.Acquire(r.Context(), r.ContentLength); err != nil {
		return nil, err
	}

	defer byteQuota.Release(r.ContentLength)

	request := make([]byte, r.ContentLength)
	restartTimeout := func() { _ = controller.SetReadDeadline(time.Now().Add(StepTimeout)) }
	restartTimeout()
	if _, err := io.ReadFull(progress.NewMeter(restartTimeout).Reader(r.Body), request); err != nil {
		return nil, fmt.Errorf("reading the request body: %w", err)
	}

	// From here on the server reads in the background to detect cancellation, however long the
	// handler takes.
	if err := controller.SetReadDeadline(time.Time{}); err != nil {
		return nil, err
	}

	if _, err := r.Body.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		return nil, trust.Refuse(trust.Malformed, "the request body is longer than its declared length")
	}

	defer reportProcessing(w)()
	return p.handlers.Serve(r.Context(), caller.callerID, strings.TrimPrefix(r.URL.Path, "/"), request)
}
