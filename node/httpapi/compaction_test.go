package httpapi

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

func TestLogShrunkIsShown(t *testing.T) {
	dropping := func(of, left uint64) *registry.Province {
		return &registry.Province{Compaction: &compaction.Document{Statement: compaction.Statement{
			Old: national.LogState{Size: of}, New: national.LogState{Generation: 1, Size: left},
		}}}
	}
	for _, test := range []struct {
		name  string
		share float64
		p     *registry.Province
		want  string
	}{
		{"never compacted", 0, &registry.Province{}, ""},
		{"half", 0, dropping(10, 5), ""},
		{"more than half", 0, dropping(10, 4), "dropped 6 of 10 batches, more than 50 %"},
		{"less than is allowed here", 0.9, dropping(10, 4), ""},
		{"more than is allowed here", 0.1, dropping(10, 8), "dropped 2 of 10 batches, more than 10 %"},
	} {
		if got := logShrunk(test.p, test.share); (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: logShrunk() = %q, want %q", test.name, got, test.want)
		}
	}
}

func TestCompactionRoutes(t *testing.T) {
	w := open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := must[string](t)(access.AddOperatorToken(path, "operator"))
	authority := must[string](t)(access.AddToken(path, "own", w.own.Code))
	tokens := must[*access.Tokens](t)(access.OpenTokens(path))
	f := w.frontWith(t, func(c *Config) { c.Compactor, c.Tokens = w.Registry, tokens })
	unsigned := `{"payloadType":"application/vnd.hutong.compaction+json","payload":"e30=","signatures":[]}`
	for _, test := range []struct {
		name string
		in   request
		want int
	}{
		{"a plan without a token", request{path: "/v1/compaction?retention=86400"}, http.StatusUnauthorized},
		{"a plan for an authority", request{path: "/v1/compaction?retention=86400", token: authority}, http.StatusForbidden},
		{"no retention", request{path: "/v1/compaction", token: operator}, http.StatusBadRequest},
		{"a short retention", request{path: "/v1/compaction?retention=86399", token: operator}, http.StatusBadRequest},
		{"nothing is old enough", request{path: "/v1/compaction?retention=86400", token: operator}, http.StatusNotFound},
		{"what is no statement", request{method: http.MethodPost, path: "/v1/compaction", kind: "application/json", body: unsigned}, http.StatusBadRequest},
	} {
		if got := f.send(test.in); got.Code != test.want {
			t.Errorf("%s: status %d %s, want %d", test.name, got.Code, got.Body, test.want)
		}
	}
}
