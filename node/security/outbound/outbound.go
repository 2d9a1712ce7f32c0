// Package outbound creates the HTTP transports with which a node calls servers that are not
// Hutong's: those of CAs, identity providers and licence stores.
//
// Such a server may be faulty or hostile, so all these calls share one conservative configuration:
// HTTP/1.1, no proxy from the environment, no compression, and at most 16 KiB of response headers.
// The caller must still limit the duration of a request and the size of the response body. For
// clients of a node's own API, see package connect.
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"time"

	"github.com/hutong-project/hutong/node/security/tlcp"
)

const (
	maxHeaderBytes        = 16 << 10
	defaultIdleConns      = 512 // per server
	defaultConnectTimeout = 10 * time.Second
)

// Config holds what differs between servers. All fields are optional.
type Config struct {
	Roots *x509.CertPool // the only CAs to trust; nil selects the system's
	TLCP  *tlcp.Config   // selects TLCP instead of TLS, and refuses http addresses

	// Dial opens the connections, and must enforce its own timeout. Nil selects the system's
	// network.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	MaxConns       int           // per server; 0 means no limit
	ConnectTimeout time.Duration // for the system's dial, and again for the TLS handshake; 0 means 10 s
	IdleTimeout    time.Duration // how long an unused connection stays open; 0 closes it after one request
}

// NewTransport returns a transport, which has no connection yet. Its RoundTrip follows no redirect,
// and unlike an http.Client it does not quote the address in errors.
func NewTransport(cfg Config) *http.Transport {
	timeout := cmp.Or(cfg.ConnectTimeout, defaultConnectTimeout)
	if cfg.Dial == nil {
		cfg.Dial = (&net.Dialer{Timeout: timeout}).DialContext
	}

	t := &http.Transport{
		DialContext:            cfg.Dial,
		TLSClientConfig:        &tls.Config{RootCAs: cfg.Roots},
		TLSHandshakeTimeout:    timeout,
		MaxConnsPerHost:        cfg.MaxConns,
		MaxIdleConnsPerHost:    cmp.Or(cfg.MaxConns, defaultIdleConns),
		IdleConnTimeout:        cfg.IdleTimeout,
		DisableKeepAlives:      cfg.IdleTimeout == 0,
		MaxResponseHeaderBytes: maxHeaderBytes,
		DisableCompression:     true,
	}
	if cfg.TLCP != nil {
		tlcp.ConfigureTransport(t, cfg.TLCP)
	}

	return t
}

// NewClient returns a client over NewTransport. It returns a redirect as the response, unless the
// caller replaces CheckRedirect.
func NewClient(cfg Config) *http.Client {
	return &http.Client{
		Transport:     NewTransport(cfg),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
