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

var errRateLimited = route.NewProblem(http.StatusTooManyRequests, "too-many-requests",
	"Too many requests from this address", "")

// Config holds the settings and dependencies of a Server.
type Config struct {
	Shared *route.Shared // must be the same instance that the handlers of Routes use
	Routes []route.Route
	Tokens *access.Tokens
	Logger *slog.Logger

	TLS                *tls.Config           // nil means plain HTTP
	TLCP               *tlcp.Config          // replaces TLS, and leaves the pages to ServeConsole; may be nil
	Console            Console               // nil disables the web console
	Proxies            access.TrustedProxies // may be nil
	MaxConns           int                   // default 4,096
	MaxConnsPerAddress int                   // default 1,024
	ServeProfiles      bool                  // adds /debug/pprof/ to the listener of ServeMonitor

	Sessions          *session.Manager // nil disables signing in
	OIDC              *openid.Client   // nil disables OpenID Connect; needs Sessions
	SignatureVerifier *login.Verifier  // nil disables login by certificate; needs Sessions
	Challenge         string           // for signed requests
}

// maxHeaderBytes bounds the header of a request, in bytes.
const maxHeaderBytes = 16 << 10

// idleTimeout is how long a connection may stay open between requests.
const idleTimeout = 2 * time.Minute

// A Server serves the HTTP API of a node.
type Server struct {
	httpServer        *http.Server
	connLimiter       *connLimiter
	shared            *route.Shared
	proxies           access.TrustedProxies
	tlsConfig         *tls.Config
	tlcpConfig        *tlcp.Config
	sessionHandler    *sessionHandler
	guard             *route.Guard
	console           Console
	servesProfiles    bool
	mux               *http.ServeMux
	customMatchRoutes []route.Route // the routes with Match
	log               *slog.Logger
}

// New returns a server that does not listen yet. Like http.ServeMux, it panics if a route is
// incomplete or conflicts with another.
func New(cfg Config) *Server {
	var authenticator access.Authenticator = cfg.Tokens
	if cfg.Sessions != nil {
		authenticator = cfg.Sessions
	}

	s := &Server{
		connLimiter: newConnLimiter(
			cmp.Or(cfg.MaxConns, defaultMaxConns),
			cmp.Or(cfg.MaxConnsPerAddress, defaultMaxConnsPerAddress),
		),
		shared:         cfg.Shared,
		proxies:        cfg.Proxies,
		tlsConfig:      cfg.TLS,
		tlcpConfig:     cfg.TLCP,
		servesProfiles: cfg.ServeProfiles,
		mux:            http.NewServeMux(),
		log:            cfg.Logger,
		sessionHandler: newSessionHandler(cfg),
		guard:          route.NewGuard(cfg.Shared, authenticator, cfg.Logger),
	}
	s.connLimiter.proxies = cfg.Proxies
	for _, rt := range append(builtinRoutes(s.sessionHandler), cfg.Routes...) {
		switch err := rt.Validate(); {
		case err != nil:
			panic(err)
		case rt.Disabled:
		case rt.Match != nil:
			s.customMatchRoutes = append(s.customMatchRoutes, rt)
		default:
			s.mux.Handle(rt.Pattern, s.guard.Handler(rt))
		}
	}

	s.mux.Handle("/", s.guard.Handler(route.Route{
		Pattern:          "/",
		Policy:           route.Anyone,
		Audit:            route.AuditNone,
		AllowAnyURLQuery: true,
		Handle:           s.handleNoRoute,
	}))
	if s.console = cfg.Console; s.console != nil {
		s.mux.Handle("GET "+consolePath, s.console)

		// The mux would redirect by itself, but not with a relative URL.
		s.mux.HandleFunc("GET "+strings.TrimSuffix(consolePath, "/"), redirectToConsole)
	}

	s.httpServer = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: route.ReadTimeout,
		ReadTimeout:       route.ReadTimeout,
		WriteTimeout:      route.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ConnState:         s.connLimiter.trackState,
		BaseContext:       baseContext,
		ConnContext:       connContext,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	if cfg.TLCP != nil {
		s.httpServer.IdleTimeout = api.TLCPIdleTimeout
	}

	s.httpServer.RegisterOnShutdown(cfg.Shared.SignalShutdown)
	return s
}

// Serve serves requests on l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if s.tlcpConfig != nil {
		return s.serveScope(s.newTLCPListener(l, s.tlcpConfig), route.APIOnly)
	}

	l = limitedListener{l, s.connLimiter}
	if s.tlsConfig != nil {
		l = tls.NewListener(l, s.tlsConfig)
	}

	return s.serveScope(l, route.APIAndPages)
}

// Drain makes /readyz fail and closes each connection after its next response, so that clients move
// to other nodes. The server continues to serve.
func (s *Server) Drain() { s.shared.Drain() }

// Shutdown stops listening and waits until the requests in flight have finished or ctx is done.
func (s *Server) Shutdown(ctx context.Context) error { return s.httpServer.Shutdown(ctx) }

// ServeHTTP applies the address filter and the rate limit, then dispatches the request. A panic
// becomes a 500 response.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("handling a request: panic", "route", r.Pattern, "panic", v, "stack", string(debug.Stack()))
			s.shared.Metrics.CountError(http.StatusInternalServerError)
			route.WriteProblem(w, r, route.ErrInternal.Problem)
		}
	}()

	if s.shared.IsDraining() {
		w.Header().Set("Connection", "close")
	}

	if s.isProfileRequest(r) {
		serveProfile(w, r)
		return
	}

	if !isInScope(r) {
		route.WriteProblem(w, r, route.LoggedProblem(s.log, "scope", route.NotFound("No such resource")))
		return
	}

	r = s.proxies.ResolveClient(r)
	switch s.shared.AddressFilter.Admit(r) {
	case http.StatusForbidden:
		s.shared.Metrics.CountError(http.StatusForbidden)
		s.guard.RecordRefusal(r, "address-filter", http.StatusForbidden)
		s.writeForbidden(w, r)
	case http.StatusTooManyRequests:
		s.shared.Metrics.CountError(http.StatusTooManyRequests)
		s.guard.RecordRefusal(r, "rate-limit", http.StatusTooManyRequests)
		if rt := s.findCustomMatch(r); rt == nil || rt.HandleRateLimited == nil || !rt.HandleRateLimited(w, r) {
			route.WriteProblem(w, r, errRateLimited.Problem)
		}
	default:
		bearerRequest, err := s.sessionHandler.sessionToBearer(r)
		if err != nil {
			problem := route.LoggedProblem(s.log, "session", err)
			s.guard.RecordRefusal(r, "session", problem.Status)
			route.WriteProblem(w, r, problem)
			return
		}

		r = s.sessionHandler.certificateToBearer(bearerRequest)
		if token := route.BearerToken(r); token != "" {
			w.Header().Set("Cache-Control", "no-store") // caches do not know that a cookie makes a response private
			r = r.WithContext(consensus.WithAccessToken(r.Context(), token))
		}

		s.mux.ServeHTTP(w, r)
	}
}

// PatternOf returns the pattern of the route that r matches. It is "/" if there is none.
func (s *Server) PatternOf(r *http.Request) string {
	_, pattern := s.mux.Handler(r)
	return pattern
}

// findCustomMatch returns the first route whose Match accepts r, or nil.
func (s *Server) findCustomMatch(r *http.Request) *route.Route {
	for i := range s.customMatchRoutes {
		if s.customMatchRoutes[i].Match(r) {
			return &s.customMatchRoutes[i]
		}
	}

	return nil
}

// handleNoRoute responds with 405 if the path exists for another method, and with 404 otherwise. It
// sends browsers from the root to the console. The requests for routes with Match also arrive here.
func (s *Server) handleNoRoute(c *route.Call) error {
	if rt := s.findCustomMatch(c.R); rt != nil {
		return s.guard.Dispatch(c, rt)
	}

	if s.isConsoleNavigation(c.R) {
		redirectToConsole(c.W, c.R)
		return nil
	}

	var allowedMethods []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		probe := c.R.Clone(c.R.Context())
		probe.Method = method
		if strings.HasPrefix(s.PatternOf(probe), method+" ") {
			allowedMethods = append(allowedMethods, method)
		}
	}

	if len(allowedMethods) == 0 {
		return route.NotFound("No such resource")
	}

	c.W.Header().Set("Allow", strings.Join(allowedMethods, ", "))
	return route.ErrMethodNotAllowed
}
