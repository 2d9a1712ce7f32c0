package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/security/access/session"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/server/route"
)

var errRateLimited = route.NewProblem(
	http.StatusTooManyRequests,
	"too-many-requests",
	"Too many requests from this address",
	"",
)

// Config holds the settings and dependencies of a Server.
type Config struct {
	Shared *route.Shared // the one that the handlers of Routes use
	Routes []route.Route
	Tokens *access.Tokens
	Logger *slog.Logger

	TLS         *tls.Config    // nil means plain HTTP
	TLCP        *tlcp.Config   // replaces TLS, and leaves the pages to ServeConsole; may be nil
	Console     Console        // nil disables the web console
	Proxies     access.Proxies // may be nil
	Connections int            // maximum of open connections; default 4,096
	PerAddress  int            // maximum of open connections per address; default 1,024

	Sessions   *session.Manager // nil disables signing in
	OIDC       *openid.Client   // nil disables OpenID Connect; needs Sessions
	Signatures *login.Verifier  // nil disables log-in by certificate; needs Sessions
	Challenge  string           // for signed requests
}

// maxHeader bounds the header of a request, in bytes.
const maxHeader = 16 << 10

// idleTimeout is how long a connection may stay open between requests.
const idleTimeout = 2 * time.Minute

// A Server serves the HTTP API of a node.
type Server struct {
	http        *http.Server
	connections *connections
	shared      *route.Shared
	proxies     access.Proxies
	tls         *tls.Config
	tlcp        *tlcp.Config
	session     *sessionHandler
	guard       *route.Guard
	console     Console
	mux         *http.ServeMux
	matching    []route.Route // the routes with Match
	log         *slog.Logger
}

// New returns a server that does not listen yet. Like http.ServeMux, it panics if a route is
// incomplete or conflicts with another.
func New(cfg Config) *Server {
	var tokens access.Authenticator = cfg.Tokens
	if cfg.Sessions != nil {
		tokens = cfg.Sessions
	}

	s := &Server{
		connections: newConnections(cmp.Or(cfg.Connections, maxConnections), cmp.Or(cfg.PerAddress, maxPerAddress)),
		shared:      cfg.Shared,
		proxies:     cfg.Proxies,
		tls:         cfg.TLS,
		tlcp:        cfg.TLCP,
		mux:         http.NewServeMux(),
		log:         cfg.Logger,
		session:     newSessionHandler(cfg),
		guard:       route.NewGuard(cfg.Shared, tokens, cfg.Logger),
	}
	s.connections.proxies = cfg.Proxies
	for _, rt := range append(ownRoutes(s.session), cfg.Routes...) {
		switch err := rt.Check(); {
		case err != nil:
			panic(err)
		case rt.Off:
		case rt.Match != nil:
			s.matching = append(s.matching, rt)
		default:
			s.mux.Handle(rt.Pattern, s.guard.Handler(rt))
		}
	}

	s.mux.Handle("/", s.guard.Handler(route.Route{
		Pattern:         "/",
		Policy:          route.Anyone,
		Audit:           route.AuditNone,
		ForeignURLQuery: true,
		Handle:          s.noRoute,
	}))
	if s.console = cfg.Console; s.console != nil {
		s.mux.Handle("GET "+consolePath, s.console)

		// the mux's own redirect is not relative
		s.mux.HandleFunc("GET "+strings.TrimSuffix(consolePath, "/"), toConsole)
	}

	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: route.ReadTimeout,
		ReadTimeout:       route.ReadTimeout,
		WriteTimeout:      route.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         s.connections.track,
		BaseContext:       baseContext,
		ConnContext:       tlcp.NewContext,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	if cfg.TLCP != nil {
		s.http.IdleTimeout = api.TLCPIdleTimeout
	}

	s.http.RegisterOnShutdown(cfg.Shared.Stop)
	return s
}

// Serve serves requests on l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if s.tlcp != nil {
		return s.serveScope(s.overTLCP(l, s.tlcp), route.APIOnly)
	}

	l = limitedListener{l, s.connections}
	if s.tls != nil {
		l = tls.NewListener(l, s.tls)
	}

	return s.serveScope(l, route.APIAndPages)
}

// Drain makes /readyz fail and closes each connection after its next response, so that clients move
// to other nodes. The server continues to serve.
func (s *Server) Drain() { s.shared.Drain() }

// Shutdown stops listening and waits until the requests in flight have finished or ctx is done.
func (s *Server) Shutdown(ctx context.Context) error { return s.http.Shutdown(ctx) }

// ServeHTTP applies the address filter and the rate limit, then dispatches the request. A panic
// becomes a 500 response.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("handling a request: panic", "route", r.Pattern, "panic", v, "stack", string(debug.Stack()))
			s.shared.Usage.Failed(http.StatusInternalServerError)
			route.WriteProblem(w, r, route.ErrInternal.Problem)
		}
	}()

	if s.shared.Draining() {
		w.Header().Set("Connection", "close")
	}

	if !inScope(r) {
		route.WriteProblem(w, r, route.LoggedProblem(s.log, "scope", route.NotFound("No such resource")))
		return
	}

	r = s.proxies.Resolve(r)
	switch s.shared.AddressFilter.Admit(r) {
	case http.StatusForbidden:
		s.shared.Usage.Failed(http.StatusForbidden)
		s.guard.Refused(r, "address-filter", http.StatusForbidden)
		s.forbid(w, r)
	case http.StatusTooManyRequests:
		s.shared.Usage.Failed(http.StatusTooManyRequests)
		s.guard.Refused(r, "rate-limit", http.StatusTooManyRequests)
		if rt := s.match(r); rt == nil || rt.Throttle == nil || !rt.Throttle(w, r) {
			route.WriteProblem(w, r, errRateLimited.Problem)
		}
	default:
		authorized, err := s.session.asBearer(r)
		if err != nil {
			problem := route.LoggedProblem(s.log, "session", err)
			s.guard.Refused(r, "session", problem.Status)
			route.WriteProblem(w, r, problem)
			return
		}

		r = s.session.byCertificate(authorized)
		if token := route.BearerToken(r); token != "" {
			w.Header().Set("Cache-Control", "no-store") // caches do not know that a cookie makes a response private
			r = r.WithContext(consensus.WithAccessToken(r.Context(), token))
		}

		s.mux.ServeHTTP(w, r)
	}
}

// PatternOf returns the pattern of the route that r leads to. It is "/" if there is none.
func (s *Server) PatternOf(r *http.Request) string {
	_, pattern := s.mux.Handler(r)
	return pattern
}

// match returns the first route whose Match accepts r, or nil.
func (s *Server) match(r *http.Request) *route.Route {
	for i := range s.matching {
		if s.matching[i].Match(r) {
			return &s.matching[i]
		}
	}

	return nil
}

// noRoute responds with 405 if the path exists for another method, and with 404 otherwise. It sends
// browsers from the root to the console. The requests for routes with Match also arrive here.
func (s *Server) noRoute(c *route.Call) error {
	if rt := s.match(c.R); rt != nil {
		return s.guard.Pass(c, rt)
	}

	if s.opensConsole(c.R) {
		toConsole(c.W, c.R)
		return nil
	}

	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		other := c.R.Clone(c.R.Context())
		other.Method = method
		if strings.HasPrefix(s.PatternOf(other), method+" ") {
			allowed = append(allowed, method)
		}
	}

	if len(allowed) == 0 {
		return route.NotFound("No such resource")
	}

	c.W.Header().Set("Allow", strings.Join(allowed, ", "))
	return route.ErrMethod
}
