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

// A site is a node or mirror. It misbehaves on demand.
type site struct {
	*httptest.Server

	mu     sync.Mutex
	list   api.AddressList
	handle http.HandlerFunc // of calls
	hung   bool             // probes hang too
	delay  time.Duration    // of probes
	calls  []string         // their bodies
	probes int
	tokens int
}

func newSite(t *testing.T, self api.Responder) *site {
	s := &site{list: api.AddressList{Self: self, Addresses: []api.Address{}}, handle: judges(verdict.Valid)}
	if network == nil {
		s.Server = httptest.NewServer(s)
	} else {
		s.Server = network.NewUnstartedServer(s)
		s.Start()
	}

	t.Cleanup(s.kill)
	return s
}

func newNode(t *testing.T) *site   { return newSite(t, api.Responder{Fresh: true}) }
func newMirror(t *testing.T) *site { return newSite(t, api.Responder{Fresh: true, Mirror: true}) }

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	s.mu.Lock()
	handle := s.handle
	list := s.list
	delay := s.delay
	if r.Header.Get("Authorization") != "" {
		s.tokens++
	}

	if r.URL.Path == "/v1/addresses" {
		s.probes++
		handle = func(w http.ResponseWriter, _ *http.Request) {
			<-time.After(delay) // the distance
			_, _ = w.Write(trusttest.Must(strictjson.Marshal(list)))
		}
	} else {
		s.calls = append(s.calls, string(body))
	}

	if s.hung {
		handle = hangs
	}

	s.mu.Unlock()
	handle(w, r)
}

func (s *site) kill() {
	_ = s.Listener.Close()
	s.CloseClientConnections()
	s.Close()
}

func (s *site) with(change func()) *site {
	s.mu.Lock()
	defer s.mu.Unlock()

	change()
	return s
}

func (s *site) does(h http.HandlerFunc) *site { return s.with(func() { s.handle = h }) }

func (s *site) called() (n int) {
	s.with(func() { n = len(s.calls) })
	return n
}

func (s *site) contacts() (n int) {
	s.with(func() { n = len(s.calls) + s.probes })
	return n
}

// names sets the site's address list.
func (s *site) names(lifetime time.Duration, all ...api.Address) *site {
	return s.with(func() {
		s.list.Expires = trust.TimeOf(time.Now().Add(lifetime))
		s.list.Addresses = append([]api.Address{}, all...)
	})
}

func hangs(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// resets ends the connection in the middle of a response.
func resets(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, `{"result":"val`)
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

func says(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func refuses(status int, code string) http.HandlerFunc {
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

func judges(result verdict.Result, findings ...verdict.Finding) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(verdictJSON(result, findings...)) }
}

// notFresh returns a verdict in the words of an address that is cut off.
func notFresh(result verdict.Result) string {
	return strings.TrimSuffix(strings.TrimSpace(string(verdictJSON(result))), "}") + `,"notFresh":true}`
}

// unhurried is a ProbeTimeout that no test uses up, so that a slow machine changes no choice.
const unhurried = time.Minute

func open(t *testing.T, cfg Config, sites ...*site) *Client {
	var all []string
	for _, s := range sites {
		all = append(all, s.URL)
	}

	return openAt(t, cfg, all...)
}

func openAt(t *testing.T, cfg Config, addresses ...string) *Client {
	if cfg.ProbeTimeout == 0 {
		cfg.ProbeTimeout = unhurried
	}

	if network != nil {
		cfg.HTTP = &http.Client{Transport: &http.Transport{DialContext: network.DialContext}}
	}

	c := trusttest.Must(New(strings.Join(addresses, ","), cfg))
	t.Cleanup(c.Close)
	return c
}

// near returns a client that prefers the first site, and knows them all.
func near(t *testing.T, cfg Config, sites ...*site) *Client {
	cfg.Region = "330100"
	sites[0].with(func() { sites[0].list.Self.Region = cfg.Region })
	c := open(t, cfg, sites...)
	settle(t, c)
	return c
}

// settle returns once every address has been probed.
func settle(t *testing.T, c *Client) {
	b := c.pool
	b.mu.Lock()
	defer b.mu.Unlock()

	all := &endpointSelection{target: anyNode}
	for b.startDueProbes(all, time.Now()); len(b.probeCancels) > 0; b.startDueProbes(all, time.Now()) {
		if err := b.waitForProbe(t.Context(), time.Second); err != nil {
			t.Fatal(err)
		}
	}
}

func verifies(t *testing.T, c *Client, want verdict.Result) {
	t.Helper()
	if v, err := c.Verify(t.Context(), verdict.Request{Credential: "HT1:X"}); err != nil || v.Result != want {
		t.Fatalf("Verify() = %s, %v, want %s", v.Result, err, want)
	}
}

// eventually verifies until done. It needs fake time.
func eventually(t *testing.T, c *Client, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(hasty) {
		verifies(t, c, verdict.Valid)
		if time.Now().After(end) {
			t.Fatal("the client never changed its address")
		}
	}
}
