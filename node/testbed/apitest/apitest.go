// Package apitest lets a test call the HTTP API of one province without a cluster or a socket. It
// checks every response against openapi.json, so each test of a route also tests that route's
// documentation.
//
// A test calls Open, and then World.NewServer, or World.NewServerWith to add features. Its package
// needs a TestMain that calls Main. If apitest imports the package under test, the test must be in
// an external test package.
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
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// A World is one province with a server in front of its registry. Tests share it and run one after
// another.
type World struct {
	*sample.Province
	Dir string
	// The first signs its own status batches; the operator signs for the second.
	SigningIssuer, OperatedIssuer *trusttest.Authority
	SigningIssuerToken            string
	OperatedIssuerToken           string
	Tokens                        *access.Tokens
}

var (
	sharedWorld *World
	sharedErr   error
	openShared  = sync.OnceFunc(func() { sharedWorld, sharedErr = newWorld() })
)

// Main runs the tests, and closes the World if they have opened it.
func Main(m *testing.M) {
	code := tier.Run(m)
	if sharedWorld != nil {
		if err := sharedWorld.Close(); err != nil {
			_, _ = os.Stderr.WriteString("closing the sample province: " + err.Error() + "\n")
			code = 1
		}

		_ = os.RemoveAll(sharedWorld.Dir)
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

	p, err := sample.Open(ctx, sample.Config{Dir: filepath.Join(dir, "data"), IssuerCount: 2})
	if err != nil {
		return nil, err
	}

	w := &World{Province: p, Dir: dir, SigningIssuer: p.Issuers[0], OperatedIssuer: p.Issuers[1]}
	path := filepath.Join(dir, "access.yaml")
	if w.SigningIssuerToken, err = access.AddToken(path, "own", w.SigningIssuer.Code); err != nil {
		return nil, err
	}

	if w.OperatedIssuerToken, err = access.AddToken(path, "operated", w.OperatedIssuer.Code); err != nil {
		return nil, err
	}

	w.Tokens, err = access.OpenTokens(path)
	return w, err
}

// SharedWorld returns the World that the tests of a package share.
func SharedWorld(t testing.TB) *World {
	t.Helper()
	openShared()
	if sharedErr != nil {
		t.Fatal(sharedErr)
	}

	return sharedWorld
}

// AllowAllAddresses returns a filter that admits all addresses without a rate limit.
func AllowAllAddresses(t testing.TB) *access.AddressFilter {
	return NewAddressFilter(t, []string{"0.0.0.0/0", "::/0"}, 0, 0)
}

// NewAddressFilter returns a filter that admits the given networks at the given rate. A rate of 0
// means no limit.
func NewAddressFilter(t testing.TB, allow []string, perSecond float64, burst int) *access.AddressFilter {
	t.Helper()
	filter, err := access.NewAddressFilter(allow, perSecond, burst)
	if err != nil {
		t.Fatal(err)
	}

	return filter
}

// ReadJSON checks that a response has status 200, and decodes its JSON body into v.
func ReadJSON(t testing.TB, w *httptest.ResponseRecorder, v any) {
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

// AssertProblem checks that a response is an RFC 9457 problem with the given status and code.
func AssertProblem(t testing.TB, resp *http.Response, status int, code string) api.Problem {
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

	var problem api.Problem
	if err := strictjson.Unmarshal(body, &problem); err != nil {
		t.Fatalf("%v in %s", err, body)
	}

	if problem.Code != code || problem.Status != status || problem.Type != "urn:hutong:problem:"+code ||
		problem.Title == "" {
		t.Errorf("problem %+v, want status %d, code %s, its type and a title", problem, status, code)
	}

	retryAfter := resp.Header.Get("Retry-After")
	needsRetryAfter := status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
	if needsRetryAfter != (retryAfter != "") {
		t.Errorf("Retry-After %q with status %d", retryAfter, status)
	}

	return problem
}

// A RegistryState is the part of the registry that a rejected request must not change.
type RegistryState struct {
	NationalDigest, TrustListDigest string
	logSize                         uint64
}

// RegistryState returns the current state.
func (w *World) RegistryState() RegistryState {
	tx := w.Registry.ReadTx()
	defer tx.Close()

	localProvince := tx.View.Provinces[sample.Code]
	return RegistryState{
		NationalDigest:  tx.View.National.Digest.String(),
		TrustListDigest: localProvince.List.Digest.String(),
		logSize:         localProvince.Log.Size,
	}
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
func Issue(t testing.TB, issuer *trusttest.Authority) (string, trusttest.Handle) {
	t.Helper()
	text, handle := issuer.Issue()
	return text, handle
}

// RevocationEvents returns the events that revoke credentials.
func RevocationEvents(handles ...trusttest.Handle) []statuslog.Event {
	var events []statuslog.Event
	for _, h := range handles {
		events = append(events, trusttest.Event(h, statuslog.StatusRevoked))
	}

	return events
}
