package lists_test

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/httpapi/apitest"
)

func TestCompactionRoutes(t *testing.T) {
	w := apitest.Open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	authority := apitest.Must[string](t)(access.AddToken(path, "own", w.Own.Code))
	tokens := apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
	f := w.FrontWith(t, func(c *apitest.Config) { c.Lists.Compactor, c.Tokens = w.Registry, tokens })
	unsigned := `{"payloadType":"application/vnd.hutong.compaction+json","payload":"e30=","signatures":[]}`
	for _, test := range []struct {
		name string
		in   apitest.Request
		want int
	}{
		{"a plan without a token", apitest.Request{Path: "/v1/compaction?retention=86400"}, http.StatusUnauthorized},
		{"a plan for an authority", apitest.Request{Path: "/v1/compaction?retention=86400", Token: authority}, http.StatusForbidden},
		{"no retention", apitest.Request{Path: "/v1/compaction", Token: operator}, http.StatusBadRequest},
		{"a short retention", apitest.Request{Path: "/v1/compaction?retention=86399", Token: operator}, http.StatusBadRequest},
		{"nothing is old enough", apitest.Request{Path: "/v1/compaction?retention=86400", Token: operator}, http.StatusNotFound},
		{"what is no statement", apitest.Request{Method: http.MethodPost, Path: "/v1/compaction", Kind: "application/json", Body: unsigned}, http.StatusBadRequest},
	} {
		if got := f.Send(test.in); got.Code != test.want {
			t.Errorf("%s: status %d %s, want %d", test.name, got.Code, got.Body, test.want)
		}
	}
}
