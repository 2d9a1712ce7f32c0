package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/route"
)

// monitorPaths need no token and return no personal data.
var monitorPaths = []string{"/livez", "/readyz", "/metrics", "/v1/node", "/v1/crls", "/v1/tasks/enrolment"}

// probePaths are all that the monitor serves to other machines, such as a load balancer.
var probePaths = []string{"/livez", "/readyz"}

type scopedListener struct {
	net.Listener
	scope route.ListenerScope
}

// baseContext implements http.Server.BaseContext.
func baseContext(l net.Listener) context.Context {
	return route.WithScope(context.Background(), l.(scopedListener).scope)
}

// connContext implements http.Server.ConnContext. It narrows the monitor's scope by the peer of the
// socket, because any header could be forged.
func connContext(ctx context.Context, conn net.Conn) context.Context {
	if route.ScopeOfContext(ctx) == route.MonitorOnly && !isLoopback(conn.RemoteAddr().String()) {
		ctx = route.WithScope(ctx, route.ProbesOnly)
	}

	return tlcp.NewContext(ctx, conn)
}

func isLoopback(remoteAddr string) bool {
	addrPort, _ := netip.ParseAddrPort(remoteAddr) // the zero address is not a loopback address
	return addrPort.Addr().IsLoopback()
}

// isInScope reports whether the listener that received r serves its path.
func isInScope(r *http.Request) bool {
	switch route.ScopeOf(r) {
	case route.MonitorOnly:
		return r.Method != http.MethodPost && slices.Contains(monitorPaths, r.URL.EscapedPath())
	case route.ProbesOnly:
		return r.Method != http.MethodPost && slices.Contains(probePaths, r.URL.EscapedPath())
	case route.APIOnly:
		return !strings.HasPrefix(r.URL.Path+"/", consolePath)
	}

	return true
}

// ServeConsole serves the console's pages and the API over TLCP on l. It returns nil after Shutdown.
func (s *Server) ServeConsole(l net.Listener, config *tlcp.Config) error {
	return s.serveScope(s.newTLCPListener(l, config), route.APIAndPages)
}

// ServeMonitor serves the probes, the metrics and the node's state over plain HTTP on l. Other
// machines get only the probes. It returns nil after Shutdown.
func (s *Server) ServeMonitor(l net.Listener) error {
	isAllowed := func(remoteAddr string) bool {
		return isLoopback(remoteAddr) || s.shared.AddressFilter.Allows(remoteAddr)
	}

	return s.serveScope(limitedListener{filteredListener{l, isAllowed}, s.connLimiter}, route.MonitorOnly)
}

func (s *Server) serveScope(l net.Listener, scope route.ListenerScope) error {
	if err := s.httpServer.Serve(scopedListener{l, scope}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}

	return nil
}

func (s *Server) newTLCPListener(l net.Listener, config *tlcp.Config) net.Listener {
	isAllowed := func(remoteAddr string) bool {
		return s.shared.AddressFilter.Allows(remoteAddr) || s.proxies.Contains(remoteAddr)
	}

	return tlcp.NewListener(limitedListener{filteredListener{l, isAllowed}, s.connLimiter}, config)
}

// A filteredListener closes connections from addresses that are not allowed. Otherwise they could
// displace clients, and a TLCP handshake would let them occupy the key server, which signs the heads.
type filteredListener struct {
	net.Listener
	isAllowed func(remoteAddr string) bool
}

// Accept implements net.Listener.
func (l filteredListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		if l.isAllowed(conn.RemoteAddr().String()) {
			return conn, nil
		}

		_ = conn.Close()
	}
}
