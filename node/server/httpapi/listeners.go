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
var monitorPaths = []string{"/livez", "/readyz", "/metrics", "/v1/node", "/v1/crls", "/v1/tasks/enrolment"}

type scopedListener struct {
	net.Listener
	scope route.ListenerScope
}

// baseContext implements http.Server.BaseContext.
func baseContext(l net.Listener) context.Context {
	return route.WithScope(context.Background(), l.(scopedListener).scope)
}

// isInScope reports whether the listener that received r serves its path.
func isInScope(r *http.Request) bool {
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
	return s.serveScope(s.newTLCPListener(l, config), route.APIAndPages)
}

// ServeMonitor serves the probes, the metrics and the node's state over plain HTTP on l. It returns
// nil after Shutdown.
func (s *Server) ServeMonitor(l net.Listener) error {
	return s.serveScope(limitedListener{l, s.connLimiter}, route.MonitorOnly)
}

func (s *Server) serveScope(l net.Listener, scope route.ListenerScope) error {
	if err := s.httpServer.Serve(scopedListener{l, scope}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}

	return nil
}

func (s *Server) newTLCPListener(l net.Listener, config *tlcp.Config) net.Listener {
	return tlcp.NewListener(limitedListener{filteredListener{l, s}, s.connLimiter}, config)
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

		remoteAddr := conn.RemoteAddr().String()
		if l.server.shared.AddressFilter.Allows(remoteAddr) || l.server.proxies.Contains(remoteAddr) {
			return conn, nil
		}

		_ = conn.Close()
	}
}
