package client_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestConfig checks that the caller's HTTP client sends the requests, and that a signer in the
// context replaces the configured one.
func TestConfig(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/session/challenge" {
			_, _ = io.WriteString(w, `{"challenge":"bjE.0123456789abcdef"}`)
		} else if s, err := api.ParseSignature(r); err == nil {
			_, _ = io.WriteString(w, string(s.Audience))
		}
	}))

	defer server.Close()

	root := trusttest.NewWorld(trusttest.Config{}).Root
	newSigner := func(p trust.Province) *api.RequestSigner {
		return &api.RequestSigner{Certificate: root.Certificate, Key: root.Key, Audience: p}
	}

	c := trusttest.Must(client.New(server.URL, client.Config{HTTP: server.Client(), Signer: newSigner("310000")}))
	for want, ctx := range map[string]context.Context{
		"310000": t.Context(),
		"330000": client.WithSigner(t.Context(), newSigner("330000")),
	} {
		if got, err := client.AuditCheckpoint(ctx, c, client.ByCertificate); err != nil || string(got) != want {
			t.Errorf("the request is signed for %q, %v, want %s", got, err, want)
		}
	}
}
