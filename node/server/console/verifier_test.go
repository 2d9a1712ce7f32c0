//go:build !verifier

package console_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/builder"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	generateCommand = "go generate ./cmd/hutong-wasm"
	buildCommand    = "go build -tags verifier ./cmd/hutong"
)

func fetch(h http.Handler, name string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, console.Path+name, nil))
	return w
}

func wantNoVerifier(t *testing.T, h http.Handler) {
	t.Helper()
	for _, name := range []string{"patrol/verdict.wasm", "patrol/wasm_exec.js", "patrol/version.js"} {
		w := fetch(h, name)
		if w.Code != http.StatusNotFound || !strings.Contains(w.Body.String(), generateCommand+"\n"+buildCommand) {
			t.Errorf("GET %s = %d %q, want 404 with the commands", name, w.Code, w.Body)
		}
	}
}

func TestWithoutVerifier(t *testing.T) {
	wantNoVerifier(t, console.New())
	wantNoVerifier(t, console.NewWithBuilder("example.com:80"))
}

func TestBuilderWithoutGo(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var failures atomic.Int32
	b := trusttest.Must(builder.Open(func(error) { failures.Add(1) }))
	defer b.Close()

	wantNoVerifier(t, console.NewWithBuilder(b.Port()))
	if got := failures.Load(); got != 3 {
		t.Errorf("the builder reported %d failures, want 3: one per request", got)
	}
}

func TestVerifierIsFetchedOnFirstUse(t *testing.T) {
	var requests atomic.Int32
	handler := func(build string) http.Handler {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, _ = w.Write([]byte(build + r.URL.Path))
		}))

		t.Cleanup(server.Close)
		return console.NewWithBuilder(trusttest.Must(url.Parse(server.URL)).Port())
	}

	h := handler("one")
	if w := fetch(h, "patrol.html"); w.Code != http.StatusOK || requests.Load() != 0 {
		t.Fatalf("GET patrol.html = %d after %d requests to the builder, want 200 after none", w.Code, requests.Load())
	}

	script := fetch(h, "patrol/version.js").Body.String()
	for _, name := range []string{"patrol.html", "patrol/verdict.wasm", "patrol/wasm_exec.js"} {
		version := fetch(h, name).Header().Get(console.VersionHeader)
		if !strings.Contains(script, `"`+version+`"`) || !strings.Contains(script, `"`+name+`"`) {
			t.Errorf("version.js = %s, want version %q and the file %s", script, version, name)
		}
	}

	w := fetch(h, "patrol/verdict.wasm")
	if w.Body.String() != "one/verdict.wasm.br" || w.Header().Get("Content-Encoding") != "br" {
		t.Errorf("GET verdict.wasm = %q with %v, want the builder's file as Brotli", w.Body, w.Header())
	}

	if got := requests.Load(); got != 2 {
		t.Errorf("the builder got %d requests, want 2: one per file", got)
	}

	if fetch(handler("two"), "patrol/version.js").Body.String() == script {
		t.Error("another verifier has the same version")
	}
}
