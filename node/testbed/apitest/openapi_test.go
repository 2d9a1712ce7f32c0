//go:build integration

package apitest

import (
	"bytes"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/server/route"
)

func TestFitsOpenAPI(t *testing.T) {
	const good = `{"secure":true,"oidc":false}`
	for _, c := range []struct {
		status     int
		kind, body string
		fits       bool
	}{
		{200, route.JSONMediaType, good, true},
		{201, route.JSONMediaType, good, false},
		{200, "text/plain", good, false},
		{400, "application/problem+json", good, false},
		{200, route.JSONMediaType, `{"secure":true}`, false},
		{200, route.JSONMediaType, `{"secure":1,"oidc":false}`, false},
		{200, route.JSONMediaType, `{"secure":true,"oidc":false,"more":1}`, false},
	} {
		got := &httptest.ResponseRecorder{Code: c.status, Body: bytes.NewBufferString(c.body)}
		got.Header().Set("Content-Type", c.kind)
		if err := checkAgainstOpenAPI("GET /v1/session", got); (err == nil) != c.fits {
			t.Errorf("checkAgainstOpenAPI(%+v) = %v", c, err)
		}
	}
}
