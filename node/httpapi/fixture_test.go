package httpapi

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/node/status/ownlists"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A world is one province with a server in front of its registry. Tests share it and run one after another.
type world struct {
	*sample.Province
	dir           string
	own, operated *trusttest.Authority // signs its own status batches; has the operator sign
	ownToken      string
	operatedToken string
	tokens        *access.Tokens
	lists         PublicLists
}

var (
	shared     *world
	sharedErr  error
	openShared = sync.OnceFunc(func() { shared, sharedErr = newWorld() })
)

func TestMain(m *testing.M) {
	code := m.Run()
	if shared != nil {
		if err := shared.Close(); err != nil {
			_, _ = os.Stderr.WriteString("closing the sample province: " + err.Error() + "\n")
			code = 1
		}
		_ = os.RemoveAll(shared.dir)
	}
	os.Exit(code)
}

func newWorld() (*world, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "hutong-httpapi-")
	if err != nil {
		return nil, err
	}
	p, err := sample.Open(ctx, sample.Config{Dir: filepath.Join(dir, "data"), Issuers: 2})
	if err != nil {
		return nil, err
	}
	w := &world{Province: p, dir: dir, own: p.Issuers[0], operated: p.Issuers[1]}
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return nil, err
	}
	signer := tokenstatus.SM2Signer(key)
	w.lists = struct {
		*consensus.Registry
		*ownlists.Lists
	}{p.Registry, ownlists.New(ownlists.Config{Own: sample.Code, Source: p.Registry, Signer: &signer, Clock: time.Now})}
	path := filepath.Join(dir, "access.yaml")
	if w.ownToken, err = access.AddToken(path, "own", w.own.Code); err != nil {
		return nil, err
	}
	if w.operatedToken, err = access.AddToken(path, "operated", w.operated.Code); err != nil {
		return nil, err
	}
	w.tokens, err = access.OpenTokens(path)
	return w, err
}

func open(t testing.TB) *world {
	t.Helper()
	if openShared(); sharedErr != nil {
		t.Fatal(sharedErr)
	}
	return shared
}

// everybody returns a gate that admits all addresses without a rate limit.
func everybody(t testing.TB) *access.Gate { return gate(t, []string{"0.0.0.0/0", "::/0"}, 0, 0) }

func gate(t testing.TB, allow []string, perSecond float64, burst int) *access.Gate {
	t.Helper()
	g, err := access.NewGate(allow, perSecond, burst)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// A front is a server of a test and the log that it writes.
type front struct {
	*Server
	log *bytes.Buffer
	t   testing.TB
}

// front returns a server for the world's registry.
func (w *world) front(t testing.TB) *front { return w.frontWith(t, func(*Config) {}) }

// frontWith is front with a modified configuration.
func (w *world) frontWith(t testing.TB, change func(*Config)) *front {
	t.Helper()
	f := &front{t: t, log: &bytes.Buffer{}}
	cfg := Config{
		Node: "sample", Province: sample.Code, Reader: w.Registry, Consistency: w.Registry, Lists: w.Registry, StatusLog: w.Registry,
		Tokens: w.tokens, Gate: everybody(t), Logger: slog.New(slog.NewTextHandler(f.log, nil)), Clock: time.Now, Usage: NewUsage(nil),
		PublicLists: w.lists,
	}
	change(&cfg)
	f.Server = New(cfg)
	return f
}

// A request is what a test sends.
type request struct {
	method, path string
	kind         string // Content-Type; "": none
	token        string
	body         string
	header       http.Header
}

// send passes a request to ServeHTTP and checks the response against the OpenAPI document.
func (f *front) send(r request) *httptest.ResponseRecorder {
	if r.method == "" {
		r.method = http.MethodGet
	}
	in := httptest.NewRequest(r.method, r.path, strings.NewReader(r.body))
	if r.kind != "" {
		in.Header.Set("Content-Type", r.kind)
	}
	if r.token != "" {
		in.Header.Set("Authorization", "Bearer "+r.token)
	}
	for name, values := range r.header {
		in.Header[name] = values
	}
	out := httptest.NewRecorder()
	f.ServeHTTP(out, in)
	_, pattern := f.mux.Handler(in)
	if err := fitsOpenAPI(pattern, out); err != nil {
		f.t.Errorf("the response to %s does not fit openapi.json: %v", pattern, err)
	}
	return out
}

// read reads a 200's JSON into v.
func read(t testing.TB, w *httptest.ResponseRecorder, v any) {
	t.Helper()
	if w.Code != http.StatusOK {
		t.Fatalf("status %d %s, want 200", w.Code, w.Body)
	}
	if got := w.Header().Get("Content-Type"); got != "application/json" {
		t.Errorf("Content-Type %q, want application/json", got)
	}
	if err := strictjson.Unmarshal(w.Body.Bytes(), v); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
}

// wantProblem checks that a response is an RFC 9457 problem with the given status and code.
func wantProblem(t testing.TB, resp *http.Response, status int, code string) api.Problem {
	t.Helper()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != status {
		t.Fatalf("status %d %s, want %d %s", resp.StatusCode, body, status, code)
	}
	if got := resp.Header.Get("Content-Type"); got != "application/problem+json" {
		t.Errorf("Content-Type %q, want application/problem+json", got)
	}
	var p api.Problem
	if err := strictjson.Unmarshal(body, &p); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
	if p.Code != code || p.Status != status || p.Type != "urn:hutong:problem:"+code || p.Title == "" {
		t.Errorf("problem %+v, want status %d, code %s, its type and a title", p, status, code)
	}
	retry := resp.Header.Get("Retry-After")
	if wants := status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests; wants != (retry != "") {
		t.Errorf("Retry-After %q with status %d", retry, status)
	}
	return p
}

// A held is the registry state that a rejected request must not change.
type held struct {
	national, list string
	log            uint64
}

func (w *world) held() held {
	reading := w.Registry.Reading()
	defer reading.Close()
	own := reading.View.Provinces[sample.Code]
	return held{national: reading.View.National.Digest.String(), list: own.List.Digest.String(), log: own.Log.Size}
}

func must[T any](t testing.TB) func(v T, err error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// issue returns a fresh credential and its handle.
func issue(t testing.TB, is *trusttest.Authority) (string, trusttest.Handle) {
	t.Helper()
	text, handle := is.Issue()
	return text, handle
}

func revoked(handles ...trusttest.Handle) []statuslog.Event {
	var events []statuslog.Event
	for _, h := range handles {
		events = append(events, trusttest.Event(h, statuslog.StatusRevoked))
	}
	return events
}
