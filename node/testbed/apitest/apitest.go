// Package apitest lets a test call the HTTP API of one province without a cluster or a socket. It
// checks every response against openapi.json, so each test of a route also tests that route's
// documentation.
//
// A test calls Open, and then World.Front, or World.FrontWith to add features. Its package needs a
// TestMain that calls Main. If apitest imports the package under test, the test must be in an
// external test package.
package apitest

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A World is one province with a server in front of its registry. Tests share it and run one after
// another.
type World struct {
	*sample.Province
	Dir           string
	Own, Operated *trusttest.Authority // signs its own status batches; has the operator sign
	OwnToken      string
	OperatedToken string
	Tokens        *access.Tokens
}

var (
	shared     *World
	sharedErr  error
	openShared = sync.OnceFunc(func() { shared, sharedErr = newWorld() })
)

// Main runs the tests, and closes the World if they have opened it.
func Main(m *testing.M) {
	code := m.Run()
	if shared != nil {
		if err := shared.Close(); err != nil {
			_, _ = os.Stderr.WriteString("closing the sample province: " + err.Error() + "\n")
			code = 1
		}

		_ = os.RemoveAll(shared.Dir)
	}

	os.Exit(code)
}

func newWorld() (*World, error) {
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

	w := &World{Province: p, Dir: dir, Own: p.Issuers[0], Operated: p.Issuers[1]}
	path := filepath.Join(dir, "access.yaml")
	if w.OwnToken, err = access.AddToken(path, "own", w.Own.Code); err != nil {
		return nil, err
	}

	if w.OperatedToken, err = access.AddToken(path, "operated", w.Operated.Code); err != nil {
		return nil, err
	}

	w.Tokens, err = access.OpenTokens(path)
	return w, err
}

// Open returns the World that the tests of a package share.
func Open(t testing.TB) *World {
	t.Helper()
	openShared()
	if sharedErr != nil {
		t.Fatal(sharedErr)
	}

	return shared
}

// Everybody returns a filter that admits all addresses without a rate limit.
func Everybody(t testing.TB) *access.AddressFilter {
	return AddressFilter(t, []string{"0.0.0.0/0", "::/0"}, 0, 0)
}

// AddressFilter returns a filter that admits the given networks at a rate. A rate of 0 means no limit.
func AddressFilter(t testing.TB, allow []string, perSecond float64, burst int) *access.AddressFilter {
	t.Helper()
	g, err := access.NewAddressFilter(allow, perSecond, burst)
	if err != nil {
		t.Fatal(err)
	}

	return g
}

// Read reads a 200's JSON into v.
func Read(t testing.TB, w *httptest.ResponseRecorder, v any) {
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

// WantProblem checks that a response is an RFC 9457 problem with the given status and code.
func WantProblem(t testing.TB, resp *http.Response, status int, code string) api.Problem {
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
	wants := status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
	if wants != (retry != "") {
		t.Errorf("Retry-After %q with status %d", retry, status)
	}

	return p
}

// A Held is the registry state that a rejected request must not change.
type Held struct {
	National, List string
	log            uint64
}

// Held returns the current state.
func (w *World) Held() Held {
	tx := w.Registry.ReadTx()
	defer tx.Close()

	own := tx.View.Provinces[sample.Code]
	return Held{National: tx.View.National.Digest.String(), List: own.List.Digest.String(), log: own.Log.Size}
}

// Must returns a function that fails the test on an error.
func Must[T any](t testing.TB) func(v T, err error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}

		return v
	}
}

// Issue returns a fresh credential and its handle.
func Issue(t testing.TB, is *trusttest.Authority) (string, trusttest.Handle) {
	t.Helper()
	text, handle := is.Issue()
	return text, handle
}

// Revoked returns the events that revoke credentials.
func Revoked(handles ...trusttest.Handle) []statuslog.Event {
	var events []statuslog.Event
	for _, h := range handles {
		events = append(events, trusttest.Event(h, statuslog.StatusRevoked))
	}

	return events
}
