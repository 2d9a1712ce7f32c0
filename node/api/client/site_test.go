package client

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// network carries the connections of the test that runs inFakeTime. It is nil for the others, which
// use real sockets.
var network *memnet.Network

// inFakeTime runs a test whose result depends on how long the client waits.
func inFakeTime(t *testing.T, test func(*testing.T)) {
	network = memnet.New()
	defer func() { network = nil }()
	synctest.Test(t, test)
}

// A fakeServer is a node or mirror. It misbehaves on demand.
type fakeServer struct {
	*httptest.Server

	mu         sync.Mutex
	list       api.AddressList
	handle     http.HandlerFunc // of calls
	isHung     bool             // probes hang too
	probeDelay time.Duration    // of probes
	callBodies []string
	probeCount int
	tokenCount int
}

func newFakeServer(t *testing.T, self api.Responder) *fakeServer {
	s := &fakeServer{
		list:   api.AddressList{Self: self, Addresses: []api.Address{}},
		handle: respondVerdict(verdict.Valid),
	}
	if network == nil {
		s.Server = httptest.NewServer(s)
	} else {
		s.Server = network.NewUnstartedServer(s)
		s.Start()
	}

	t.Cleanup(s.kill)
	return s
}

func newNode(t *testing.T) *fakeServer { return newFakeServer(t, api.Responder{Fresh: true}) }
func newMirror(t *testing.T) *fakeServer {
	return newFakeServer(t, api.Responder{Fresh: true, Mirror: true})
}

func (s *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	s.mu.Lock()
	handle := s.handle
	list := s.list
	delay := s.probeDelay
	if r.Header.Get("Authorization") != "" {
		s.tokenCount++
	}

	if r.URL.Path == "/v1/addresses" {
		s.probeCount++
		handle = func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(delay) // the distance
			_, _ = w.Write(trusttest.Must(strictjson.Marshal(list)))
		}
	} else {
		s.callBodies = append(s.callBodies, string(body))
	}

	if s.isHung {
		handle = hangForever
	}

	s.mu.Unlock()
	handle(w, r)
}

func (s *fakeServer) kill() {
	_ = s.Listener.Close()
	s.CloseClientConnections()
	s.Close()
}

func (s *fakeServer) withLock(change func()) *fakeServer {
	s.mu.Lock()
	defer s.mu.Unlock()

	change()
	return s
}

func (s *fakeServer) withHandler(h http.HandlerFunc) *fakeServer {
	return s.withLock(func() { s.handle = h })
}

func (s *fakeServer) callCount() (n int) {
	s.withLock(func() { n = len(s.callBodies) })
	return n
}

func (s *fakeServer) requestCount() (n int) {
	s.withLock(func() { n = len(s.callBodies) + s.probeCount })
	return n
}

// withAddressList sets the server's address list.
func (s *fakeServer) withAddressList(lifetime time.Duration, all ...api.Address) *fakeServer {
	return s.withLock(func() {
		s.list.Expires = trust.TimeOf(time.Now().Add(lifetime))
		s.list.Addresses = append([]api.Address{}, all...)
	})
}

func hangForever(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// resetConnection ends the connection in the middle of a response.
func resetConnection(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, `{"result":"val`)
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

func respondWith(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func refuseWith(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"type":"about:blank","title":"x","status":%d,"code":%q}`, status, code)
	}
}

func verdictJSON(result verdict.Result, findings ...verdict.Finding) []byte {
	v := verdict.Verdict{
		Result:      result,
		Reasons:     []verdict.Reason{},
		Checks:      []verdict.Check{},
		EvaluatedAt: 1,
		ValidAt:     1,
	}
	for _, f := range findings {
		v.Reasons = append(v.Reasons, f.Reason())
	}

	return trusttest.Must(strictjson.Marshal(v))
}

func respondVerdict(result verdict.Result, findings ...verdict.Finding) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(verdictJSON(result, findings...)) }
}

// notFreshVerdict returns the JSON of a verdict from a server that is cut off from its sources.
func notFreshVerdict(result verdict.Result) string {
	return strings.TrimSuffix(strings.TrimSpace(string(verdictJSON(result))), "}") + `,"notFresh":true}`
}

// longProbeTimeout is a ProbeTimeout that no test uses up, so that a slow machine changes no choice.
const longProbeTimeout = time.Minute

func newClient(t *testing.T, cfg Config, servers ...*fakeServer) *Client {
	var all []string
	for _, s := range servers {
		all = append(all, s.URL)
	}

	return newClientForURLs(t, cfg, all...)
}

func newClientForURLs(t *testing.T, cfg Config, addresses ...string) *Client {
	if cfg.ProbeTimeout == 0 {
		cfg.ProbeTimeout = longProbeTimeout
	}

	if network != nil {
		cfg.HTTP = &http.Client{Transport: &http.Transport{DialContext: network.DialContext}}
	}

	c := trusttest.Must(New(strings.Join(addresses, ","), cfg))
	t.Cleanup(c.Close)
	return c
}

// newClientPreferringFirst returns a client that prefers the first server, and has probed them all.
func newClientPreferringFirst(t *testing.T, cfg Config, servers ...*fakeServer) *Client {
	cfg.Region = "330100"
	servers[0].withLock(func() { servers[0].list.Self.Region = cfg.Region })
	c := newClient(t, cfg, servers...)
	waitForProbes(t, c)
	return c
}

// waitForProbes returns once every address has been probed.
func waitForProbes(t *testing.T, c *Client) {
	pool := c.pool
	pool.mu.Lock()
	defer pool.mu.Unlock()

	all := &endpointSelection{target: anyNode}
	for pool.startDueProbes(all, time.Now()); len(pool.probeCancels) > 0; pool.startDueProbes(all, time.Now()) {
		if err := pool.waitForProbe(t.Context(), time.Second); err != nil {
			t.Fatal(err)
		}
	}
}

func assertVerifyResult(t *testing.T, c *Client, want verdict.Result) {
	t.Helper()
	if v, err := c.Verify(t.Context(), verdict.Request{Credential: "HT1:X"}); err != nil || v.Result != want {
		t.Fatalf("Verify() = %s, %v, want %s", v.Result, err, want)
	}
}

// assertEachVerdictValidUntil repeats a verification, which must be valid, until done returns true. It needs fake
// time.
func assertEachVerdictValidUntil(t *testing.T, c *Client, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(shortDelay) {
		assertVerifyResult(t, c, verdict.Valid)
		if time.Now().After(end) {
			t.Fatal("the client never changed its address")
		}
	}
}
