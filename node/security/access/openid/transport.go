package openid

import (
	"crypto/x509"
	"errors"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/security/outbound"
)

// Limits on a single request to the provider. Finish makes at most four requests, which fit within
// the API's write timeout.
const (
	requestTimeout   = 6 * time.Second
	maxResponseBytes = 1 << 20
)

// MaxConcurrentCalls is how many calls to BeginSignIn and FinishSignIn can reach the provider at
// once. Anyone can trigger such a call, so the caller must share this capacity fairly.
const MaxConcurrentCalls = 16

func newHTTPClient(roots *x509.CertPool) *http.Client {
	client := outbound.NewClient(outbound.Config{Roots: roots, MaxConns: MaxConcurrentCalls})
	client.Transport = strictTransport{client.Transport}
	client.Timeout = requestTimeout
	return client
}

var errPlainHTTP = errors.New("the address does not use https")

// A strictTransport allows only HTTPS and limits the size of responses.
type strictTransport struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t strictTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" {
		return nil, errPlainHTTP
	}

	resp, err := t.base.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseBytes)
	}

	return resp, err
}
