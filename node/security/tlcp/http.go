package tlcp

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
)

// ConfigureTransport makes t speak only TLCP: for https addresses, without a proxy, over the
// connections of t.DialContext. It refuses http addresses, even after a redirect. The server's
// certificate must name the host of the address, unless config has no Authorities and leaves the
// decision to VerifyPeer.
func ConfigureTransport(t *http.Transport, config *Config) {
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" || r.URL.Hostname() == "" {
			return nil, errors.New("TLCP needs an https address with a host")
		}

		return nil, nil
	}

	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}

		hostConfig := *config
		dial := t.DialContext
		if hostConfig.Authorities != nil {
			hostConfig.ServerName = host
		}

		if dial == nil {
			dial = (&net.Dialer{Timeout: defaultHandshakeTimeout}).DialContext
		}

		rawConn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}

		conn := Client(rawConn, &hostConfig)
		if err := conn.HandshakeContext(ctx); err != nil {
			return nil, err
		}

		return conn, nil
	}
}

type contextKey struct{}

// NewContext returns a context that carries conn, for FromContext. It can be used as
// http.Server.ConnContext.
func NewContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, contextKey{}, conn)
}

// FromContext returns the state of the connection given to NewContext, or false if that is not a *Conn.
func FromContext(ctx context.Context) (State, bool) {
	conn, ok := ctx.Value(contextKey{}).(*Conn)
	if !ok {
		return State{}, false
	}

	return conn.State(), true
}
