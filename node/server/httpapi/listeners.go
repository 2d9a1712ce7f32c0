package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/route"
)

// monitorPaths need no token and return no personal data.
var monitorPaths = []string{"/livez", "/readyz", "/metrics", "/v1/node", "/v1/crls"}

type scopedListener struct {
	net.Listener
	scope route.Scope
}

// baseContext implements http.Server.BaseContext.
func baseContext(l net.Listener) context.Context {
	return route.WithScope(context.Background(), l.(scopedListener).scope)
}

// inScope reports whether the listener that received r serves its path.
func inScope(r *http.Request) bool {
	switch route.ScopeOf(r) {
	case route.MonitorOnly:
		return r.Method != http.MethodPost && slices.Contains(monitorPaths, r.URL.EscapedPath())
	case route.APIOnly:
		return !strings.HasPrefix(r.URL.Path+"/", consolePath)
	}

	return true
}

// ServeConsole serves the console's pages and the API over TLCP on l. It returns nil after Shutdown.
func (s *Server) ServeConsole(l net.Listener, config *tlcp.Config) error {
	return s.serveScope(s.overTLCP(l, config), route.APIAndPages)
}

// ServeMonitor serves the probes, the metrics and the node's state over plain HTTP on l. It returns
// nil after Shutdown.
func (s *Server) ServeMonitor(l net.Listener) error {
	return s.serveScope(limitedListener{l, s.connections}, route.MonitorOnly)
}

func (s *Server) serveScope(l net.Listener, served route.Scope) error {
	if err := s.http.Serve(scopedListener{l, served}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}

	return nil
}

func (s *Server) overTLCP(l net.Listener, config *tlcp.Config) net.Listener {
	return tlcp.NewListener(limitedListener{filteredListener{l, s}, s.connections}, config)
}

// A filteredListener closes connections from addresses that are not allowed. A TLCP handshake would
// let them occupy the key server, which also signs the heads.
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

		from := conn.RemoteAddr().String()
		if l.server.shared.AddressFilter.Allows(from) || l.server.proxies.Contains(from) {
			return conn, nil
		}

		_ = conn.Close()
	}
}
