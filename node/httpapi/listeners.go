package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/channel/tlcp"
)

// A scope is what a listener serves.
type scope int

const (
	apiAndPages scope = iota
	apiOnly
	monitorOnly
)

// monitorPaths need no token and return no personal data.
var monitorPaths = []string{"/livez", "/readyz", "/metrics", "/v1/node"}

type scopedListener struct {
	net.Listener
	scope scope
}

type scopeKey struct{}

// baseContext implements http.Server.BaseContext.
func baseContext(l net.Listener) context.Context {
	return context.WithValue(context.Background(), scopeKey{}, l.(scopedListener).scope)
}

func scopeOf(r *http.Request) scope {
	s, _ := r.Context().Value(scopeKey{}).(scope)
	return s
}

// inScope reports whether the listener that received r serves its path.
func inScope(r *http.Request) bool {
	switch scopeOf(r) {
	case monitorOnly:
		return slices.Contains(monitorPaths, r.URL.EscapedPath())
	case apiOnly:
		return !strings.HasPrefix(r.URL.Path+"/", consolePath)
	}
	return true
}

// ServeConsole serves the console's pages and the API over TLCP on l. It returns nil after Shutdown.
func (s *Server) ServeConsole(l net.Listener, config *tlcp.Config) error {
	return s.serveScope(s.overTLCP(l, config), apiAndPages)
}

// ServeMonitor serves the probes, the metrics and the node's state over plain HTTP on l. It returns nil after Shutdown.
func (s *Server) ServeMonitor(l net.Listener) error {
	return s.serveScope(limitedListener{l, s.connections}, monitorOnly)
}

func (s *Server) serveScope(l net.Listener, served scope) error {
	if err := s.http.Serve(scopedListener{l, served}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *Server) overTLCP(l net.Listener, config *tlcp.Config) net.Listener {
	return tlcp.NewListener(limitedListener{filteredListener{l, s}, s.connections}, config)
}

// A filteredListener closes connections from addresses that are not allowed. A TLCP handshake would let them occupy the key holder,
// which also signs the heads.
type filteredListener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l filteredListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if from := conn.RemoteAddr().String(); l.server.gate.Allows(from) || l.server.proxies.Contains(from) {
			return conn, nil
		}
		_ = conn.Close()
	}
}
