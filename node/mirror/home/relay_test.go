package home

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	queryBody   = `{"purpose":"居住证"}`
	mirrorToken = "ht_mirror"
)

// A fakeNode counts its requests.
type fakeNode struct {
	*httptest.Server
	calls atomic.Int32
}

func startNode(t *testing.T, handle http.HandlerFunc) *fakeNode {
	n := new(fakeNode)
	n.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.calls.Add(1)
		handle(w, r)
	}))

	t.Cleanup(n.Close)
	return n
}

func respondEmptyJSON(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }

func dropConnection(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// newMirrorThatMustNotLog serves the routes of a link that tries the nodes in order. The test fails if the
// mirror logs anything.
func newMirrorThatMustNotLog(t *testing.T, nodes ...*fakeNode) http.Handler {
	var log bytes.Buffer
	t.Cleanup(func() {
		if log.Len() > 0 {
			t.Errorf("the mirror logged %s", &log)
		}
	})

	cfg := Config{
		Token:  mirrorToken,
		Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	for _, n := range nodes {
		cfg.Nodes = append(cfg.Nodes, Node{n.URL, n.Client().Transport})
	}

	l := New(cfg)
	l.pool.preferredIndex.Store(0)
	shared := route.NewShared(route.Config{
		AddressFilter: trusttest.Must(access.NewAddressFilter([]string{"0.0.0.0/0"}, 0, 0)),
		Clock:         time.Now,
	})
	return httpapi.New(httpapi.Config{
		Shared: shared,
		Routes: l.Routes(shared),
		Tokens: access.NewTokens(nil),
		Logger: cfg.Logger,
	})
}

// send makes a request from 192.0.2.1. header has names and values in turn.
func send(h http.Handler, method, url string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, url, nil)
	w := httptest.NewRecorder()
	if method == http.MethodPost {
		r = httptest.NewRequest(method, url, strings.NewReader(queryBody))
	}

	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}

	h.ServeHTTP(w, r)
	return w
}

func sendQuery(h http.Handler) *httptest.ResponseRecorder {
	return send(h, http.MethodPost, "https://mirror/v1/queries", "Authorization", "Bearer ht_office")
}

func assertResponse(t *testing.T, what string, w *httptest.ResponseRecorder, status int, text string) {
	t.Helper()
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%s = %d %s, want %d with %s", what, w.Code, w.Body, status, text)
	}
}

// An office at 192.0.2.1 posts queryBody to the mirror. The node gets the office's session and real
// address, but not the mirror's token, other cookies or forged headers. It echoes the body.
func TestRelayCarriesOnlyTheOfficesCredential(t *testing.T) {
	node := startNode(t, func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Authorization":     "",
			api.SessionHeader:   "user",
			"Cookie":            "__Host-hutong-session-320000=ticket",
			"X-Forwarded-For":   "192.0.2.1",
			access.RelayHeader:  "192.0.2.1",
			"X-Forwarded-Proto": "",
		} {
			if got := strings.Join(r.Header.Values(name), ","); got != value {
				t.Errorf("the node got %s: %q, want %q", name, got, value)
			}
		}

		w.WriteHeader(http.StatusForbidden)
		_, _ = io.Copy(w, r.Body)
	})

	w := send(newMirrorThatMustNotLog(t, node), http.MethodPost, "https://mirror/v1/queries",
		api.SessionHeader, "user",
		"Cookie", "other=1; __Host-hutong-session-320000=ticket",
		"X-Forwarded-For", "127.0.0.1",
		"X-Forwarded-Proto", "https",
	)
	assertResponse(t, "the node's answer", w, http.StatusForbidden, queryBody)
}

// The mirror relays an upload of 8 MiB to its node at 1 Mbit/s. The node responds with the number
// of bytes that it received, which must be all of them.
func TestRelayOfAFileOnASlowLink(t *testing.T) {
	const kbitsPerSecond = 1000

	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		node := network.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, n)
		}))

		node.Start()
		defer node.Close()

		link := &http.Transport{DialContext: memnet.Throttle(network.DialContext, kbitsPerSecond)}
		node.Client().Transport = link
		r := httptest.NewRequest(http.MethodPost, "https://mirror/v1/verify/receipt",
			bytes.NewReader(make([]byte, 8<<20)))
		w := httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer ht_office")
		newMirrorThatMustNotLog(t, &fakeNode{Server: node}).ServeHTTP(w, r)
		assertResponse(t, "a file that takes a minute", w, http.StatusOK, fmt.Sprint(8<<20))
		time.Sleep(time.Second) // the link's last pause
	})
}

// The node sets a session cookie without the Secure attribute. The mirror adds that attribute if
// the browser reached it over HTTPS.
func TestRelayKeepsASessionOffPlainHTTP(t *testing.T) {
	const cookie = "hutong-session-320000=; Path=/; Max-Age=0; HttpOnly; %sSameSite=Strict"
	h := newMirrorThatMustNotLog(t, startNode(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Set-Cookie", fmt.Sprintf(cookie, ""))
	}))

	for mirror, added := range map[string]string{"https://mirror": "Secure; ", "http://localhost": ""} {
		got := send(h, "POST", mirror+"/v1/session/end").Header().Get("Set-Cookie")
		if got != fmt.Sprintf(cookie, added) {
			t.Errorf("%s sets the cookie %q, want %q", mirror, got, fmt.Sprintf(cookie, added))
		}
	}
}

// The mirror responds to these requests itself. The arguments after a URL are a header's name and
// value.
func TestWhatNeverReachesANode(t *testing.T) {
	node := startNode(t, respondEmptyJSON)
	h := newMirrorThatMustNotLog(t, node)
	token := []string{"Authorization", "Bearer ht_office"}
	assertResponse(t, "no credential", send(h, "POST", "https://mirror/v1/queries"), 401, "unauthorized")
	assertResponse(t, "an anonymous receipt",
		send(h, "POST", "https://mirror/v1/verify/receipt"), 421, api.CodeNodeOnly)
	assertResponse(t, "a TLCP certificate",
		send(h, "POST", "https://mirror/v1/queries", api.LoginHeader, "tlcp"), 421, api.CodeNodeOnly)
	assertResponse(t, "a sign-in in clear", send(h, "POST", "http://mirror/v1/session", token...), 403, "insecure")
	assertResponse(t, "a sign-in from another site",
		send(h, "POST", "https://mirror/v1/session", "Sec-Fetch-Site", "cross-site"),
		403, "cross-origin")
	assertResponse(t, "another mirror's query",
		send(h, "POST", "https://mirror/v1/queries", append(token, access.RelayHeader, "10.0.0.1")...), 421,
		api.CodeNodeOnly)
	assertResponse(t, "a write", send(h, "POST", "https://mirror/v1/status-batches", token...), 404, "not-found")
	assertResponse(t, "no session", send(h, "GET", "https://mirror/v1/session"), 200, `"secure":true`)
	assertResponse(t, "no home", sendQuery(newMirrorThatMustNotLog(t)), 421, api.CodeNodeOnly)
	if n := node.calls.Load(); n != 0 {
		t.Errorf("the node got %d requests, want none", n)
	}
}

// The mirror tries its nodes in order. It skips a node that is down, but after a dropped connection
// it repeats only a GET, because the node may have processed the query.
func TestFailoverRepeatsNoQuery(t *testing.T) {
	down := startNode(t, respondEmptyJSON)
	dropping := startNode(t, dropConnection)
	healthy := startNode(t, respondEmptyJSON)
	down.Close()
	assertResponse(t, "all down", sendQuery(newMirrorThatMustNotLog(t, down)), 503, api.CodeHomeUnreachable)
	assertResponse(t, "one down", sendQuery(newMirrorThatMustNotLog(t, down, healthy)), 200, "{}")

	h := newMirrorThatMustNotLog(t, dropping, healthy)
	assertResponse(t, "no answer", sendQuery(h), 504, api.CodeHomeUnanswered)
	droppingCalls := dropping.calls.Load()
	healthyCalls := healthy.calls.Load()
	if droppingCalls != 1 || healthyCalls != 1 {
		t.Errorf("the nodes got %d and %d requests, want 1 and only the earlier one", droppingCalls, healthyCalls)
	}

	assertResponse(t, "the next query", sendQuery(h), 200, "{}")
	assertResponse(t, "a GET",
		send(newMirrorThatMustNotLog(t, dropping, healthy), "GET", "https://mirror/v1/session/challenge"), 200, "{}")
}

func TestRelayFollowsNoRedirect(t *testing.T) {
	stranger := startNode(t, respondEmptyJSON)
	redirecting := startNode(t, http.RedirectHandler(stranger.URL, http.StatusTemporaryRedirect).ServeHTTP)
	w := sendQuery(newMirrorThatMustNotLog(t, redirecting))
	if got := stranger.calls.Load(); got != 0 {
		t.Errorf("stranger.calls = %v, want 0", got)
	}

	if got := w.Header().Get("Location"); got != "" {
		t.Errorf("Header().Get(Location) = %q, want none", got)
	}
}

// TestLaterHomeNode checks that a mirror understands the responses of a node that runs a later
// release. Those responses have additional JSON members. One body serves as both the grant and the
// 401 refusal.
func TestLaterHomeNode(t *testing.T) {
	n := startNode(t, apitest.SimulateLaterRelease(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", route.JSONMediaType)
		if r.URL.Path == "/refused" {
			w.WriteHeader(http.StatusUnauthorized)
		}

		_, _ = io.WriteString(w, `{"subjectKeys":true,"type":"","title":"","status":401,"code":"unauthorized"}`)
	}), nil).ServeHTTP)

	l := New(Config{Token: mirrorToken, Nodes: []Node{{n.URL, n.Client().Transport}}})
	var grant api.MirrorGrant
	if err := l.callJSON(t.Context(), "/report", api.MirrorReport{}, &grant); err != nil || !grant.SubjectKeys {
		t.Errorf("the grant = %+v, %v, want the subject keys", grant, err)
	}

	if _, err := l.call(t.Context(), "/refused", "", nil); !errors.Is(err, errNotAdmitted) {
		t.Errorf("call(refused) = %v, want errNotAdmitted", err)
	}
}

// A response that takes ten times callTimeout arrives in full, because it keeps making progress.
func TestSlowResponseOfANode(t *testing.T) {
	const stepCount = 20

	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		node := network.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for range stepCount {
				time.Sleep(callTimeout / 2)
				_, _ = w.Write(make([]byte, progress.Step))
				_ = http.NewResponseController(w).Flush()
			}
		}))

		node.Start()
		defer node.Close()

		link := &http.Transport{DialContext: network.DialContext}
		node.Client().Transport = link
		handler := newMirrorThatMustNotLog(t, &fakeNode{Server: node})
		relayed := send(handler, "POST", "https://mirror/v1/queries", "Authorization", "Bearer ht_office")
		if got := relayed.Body.Len(); got != stepCount*progress.Step {
			t.Errorf("the mirror relayed %d bytes, want %d", got, stepCount*progress.Step)
		}

		body, err := Node{node.URL, link}.call(t.Context(), request{http.MethodGet, "/", http.Header{}, nil})
		if err != nil || len(body) != stepCount*progress.Step {
			t.Errorf("the mirror's own call = %d bytes, %v, want %d", len(body), err, stepCount*progress.Step)
		}
	})
}
