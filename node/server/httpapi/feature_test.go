package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/server/feature/testdata/anchors"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// TestExampleIsServed serves the feature that CONTRIBUTING.md gives as an example. It counts a
// province's anchors; the only province is 310000, which has three.
func TestExampleIsServed(t *testing.T) {
	w := apitest.SharedWorld(t)
	f := w.NewServerWith(t, apitest.WithFeature(t, anchors.Feature(), w.NewFeatureHost()))

	// not f.Send, because openapi.json is missing the example
	get := func(province, token string) *httptest.ResponseRecorder {
		r := httptest.NewRequest(http.MethodGet, "/v1/trust-lists/"+province+"/count", nil)
		out := httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+token)
		f.ServeHTTP(out, r)
		return out
	}

	var got anchors.AnchorCount
	apitest.ReadJSON(t, get("310000", w.SigningIssuerToken), &got)
	if got != (anchors.AnchorCount{Province: "310000", Anchors: 3}) {
		t.Errorf("count = %+v, want three anchors of 310000", got)
	}

	apitest.AssertProblem(t, get("650000", w.SigningIssuerToken).Result(), http.StatusNotFound, "not-found")
	apitest.AssertProblem(t, get("x", w.SigningIssuerToken).Result(), http.StatusBadRequest, "malformed")
	apitest.AssertProblem(t, get("310000", "").Result(), http.StatusUnauthorized, "unauthorized")
}
