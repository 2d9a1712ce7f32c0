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
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/login"
	"github.com/hutong-project/hutong/node/access/openid"
	"github.com/hutong-project/hutong/node/access/session"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/services/objections"
	"github.com/hutong-project/hutong/node/services/questions"
	"github.com/hutong-project/hutong/node/services/sharing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
)

// Config holds the settings and dependencies of a Server. Peers, Health and Metrics may be nil, as may the fields marked so.
type Config struct {
	Node        string
	Province    trust.Province
	Reader      Reader
	Consistency Consistency
	Lists       Lists
	StatusLog   StatusLog
	Peers       Peers
	Health      Health
	Backups     Backups              // nil disables the snapshot route
	Publication Publication          // if nil, no batch is ever confirmed as published
	HeadKeys    []*sm2sig.PrivateKey // sign receipts; may be nil
	SubjectKeys registry.SubjectKeys // may be nil
	Tokens      *access.Tokens
	Gate        *access.Gate
	Proxies     access.Proxies   // may be nil
	Sessions    *session.Manager // nil disables signing in
	OIDC        *openid.Client   // nil disables OpenID Connect; needs Sessions
	TLS         *tls.Config      // nil means plain HTTP
	TLCP        *tlcp.Config     // replaces TLS, and leaves the pages to ServeConsole; may be nil
	Compactor   Compactor        // nil disables the compaction routes
	LogShrunk   float64          // fraction of a log that a compaction may drop without a warning; default DefaultLogShrunk
	Records     Records          // nil disables records of use
	Prepared    func() bool      // reports whether the stored trust lists have been loaded; nil means true
	Bundles     Bundles          // nil disables export and import
	Packs       Packs            // nil disables offline packs
	PublicLists PublicLists      // nil disables the routes of Token Status Lists
	Members     Members          // nil disables the cluster routes
	Pairs       Pairs            // may be nil
	Certificate Certificate      // may be nil
	StatusLists StatusLists      // may be nil
	Console     Console          // nil disables the web console
	Metrics     http.Handler
	Usage       *Usage     // may be nil
	Operations  Operations // nil disables reports and backup links
	Logger      *slog.Logger
	Clock       func() time.Time

	Asker questions.Answerer // nil disables questions
	Home  *questions.Home    // nil disables holders' codes and consents

	Connections int // maximum of open connections; default 4,096
	PerAddress  int // maximum of open connections per address; default 1,024

	Signatures *login.Verifier // nil disables log-in by certificate; needs Sessions
	Challenge  string          // for signed requests

	Proposals     Proposals     // nil disables the routes of proposals
	Confirmations Confirmations // nil disables the progress route

	Sharing    *sharing.Handler    // nil disables GB/T 36906 and CertShare
	Objections *objections.Service // nil disables objections

	DoubtWarnings func() []string // about statuses in doubt; may be nil
	PairWarnings  func() []string // about the pair of federation.tlcp; may be nil
	HolderWarning func() string   // returns HolderWarning, MarkWarning or ""; may be nil
	Audit         Audit           // nil disables the audit log
}

// Limits of a request's size.
const (
	maxCredential = 64 << 10
	maxHeader     = 16 << 10
)

// Time limits of a request. Reading, proposing and publishing together fit into writeTimeout.
const (
	readTimeout    = 10 * time.Second // for header and body together
	writeTimeout   = 30 * time.Second
	idleTimeout    = 2 * time.Minute
	proposeTimeout = 10 * time.Second // for the cluster to commit a write
	publishTimeout = 8 * time.Second  // for another province to confirm it
)

const jsonType = "application/json"

// A Server serves the HTTP API of a node.
type Server struct {
	http        *http.Server
	connections *connections
	gate        *access.Gate
	proxies     access.Proxies
	tls         *tls.Config
	tlcp        *tlcp.Config
	handlers    *handlers
	console     Console
	sharing     *sharing.Handler
	mux         *http.ServeMux
	usage       *Usage
	log         *slog.Logger
}

// New returns a server that does not listen yet.
func New(cfg Config) *Server {
	stopping, stop := context.WithCancel(context.Background())
	s := &Server{
		connections: newConnections(cmp.Or(cfg.Connections, maxConnections), cmp.Or(cfg.PerAddress, maxPerAddress)),
		gate:        cfg.Gate, proxies: cfg.Proxies, tls: cfg.TLS, tlcp: cfg.TLCP, sharing: cfg.Sharing,
		handlers: newHandlers(stopping, cfg), mux: http.NewServeMux(), log: cfg.Logger, usage: cfg.Usage,
	}
	s.connections.proxies = cfg.Proxies
	var tokens access.Authenticator = cfg.Tokens
	if cfg.Sessions != nil {
		tokens = cfg.Sessions
	}
	for _, rt := range append(s.handlers.routes(), route{"/", noDoor, anyone, s.noRoute, true}) {
		if rt.enabled {
			s.mux.HandleFunc(rt.pattern, s.usage.measure(func(w http.ResponseWriter, r *http.Request) {
				s.handlers.audit.serve(&call{w: w, r: r, log: cfg.Logger, tokens: tokens, usage: s.usage}, &rt)
			}))
		}
	}
	if s.console = cfg.Console; s.console != nil {
		s.mux.Handle("GET "+consolePath, s.console)
	}
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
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
	s.http.RegisterOnShutdown(stop)
	return s
}

// Serve serves requests on l. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if s.tlcp != nil {
		return s.serveScope(s.overTLCP(l, s.tlcp), apiOnly)
	}
	l = limitedListener{l, s.connections}
	if s.tls != nil {
		l = tls.NewListener(l, s.tls)
	}
	return s.serveScope(l, apiAndPages)
}

// Drain makes /readyz fail and closes each connection after its next response, so that clients move to other nodes. The server
// continues to serve.
func (s *Server) Drain() { s.handlers.node.draining.Store(true) }

// Shutdown stops listening and waits until the requests in flight have finished or ctx is done.
func (s *Server) Shutdown(ctx context.Context) error { return s.http.Shutdown(ctx) }

// ServeHTTP applies the address filter and the rate limit, then dispatches the request. A panic becomes a 500 response.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("handling a request: panic", "route", r.Pattern, "panic", v, "stack", string(debug.Stack()))
			s.usage.failed(http.StatusInternalServerError)
			writeProblem(w, r, errInternal.Problem)
		}
	}()
	if s.handlers.node.draining.Load() {
		w.Header().Set("Connection", "close")
	}
	if !inScope(r) {
		writeProblem(w, r, loggedProblem(s.log, "scope", notFound("No such resource")))
		return
	}
	r = s.proxies.Resolve(r)
	switch s.gate.Admit(r) {
	case http.StatusForbidden:
		s.usage.failed(http.StatusForbidden)
		s.handlers.audit.refused(r, "address-filter", http.StatusForbidden)
		s.forbid(w, r)
	case http.StatusTooManyRequests:
		s.usage.failed(http.StatusTooManyRequests)
		s.handlers.audit.refused(r, "rate-limit", http.StatusTooManyRequests)
		if s.sharing == nil || !s.sharing.Throttle(w, r) {
			writeProblem(w, r, errRateLimited.Problem)
		}
	default:
		authorized, err := s.handlers.session.asBearer(r)
		if err != nil {
			problem := loggedProblem(s.log, "session", err)
			s.handlers.audit.refused(r, "session", problem.Status)
			writeProblem(w, r, problem)
			return
		}
		r = s.handlers.session.byCertificate(authorized)
		if token := bearerToken(r); token != "" {
			w.Header().Set("Cache-Control", "no-store") // caches do not know that a cookie makes a response private
			r = r.WithContext(consensus.WithAccess(r.Context(), token))
		}
		s.mux.ServeHTTP(w, r)
	}
}

// noRoute responds with 405 if the path exists for another method, and with 404 otherwise. It sends browsers from the root to the console.
// The paths of package sharing also arrive here, because patterns cannot describe them.
func (s *Server) noRoute(c *call) error {
	if s.sharing != nil && s.sharing.Serves(c.r) {
		return s.serveSharing(c)
	}
	if s.opensConsole(c.r) {
		http.Redirect(c.w, c.r, consolePath, http.StatusFound)
		return nil
	}
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		other := c.r.Clone(c.r.Context())
		other.Method = method
		if _, pattern := s.mux.Handler(other); strings.HasPrefix(pattern, method+" ") {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		return notFound("No such resource")
	}
	c.w.Header().Set("Allow", strings.Join(allowed, ", "))
	return errMethod
}
