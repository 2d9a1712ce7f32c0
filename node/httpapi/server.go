package httpapi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Config is what a Server is made of. Peers, Publication, Backups, Members, Certificate and Health may be nil.
type Config struct {
	Node        string
	Province    trust.Province
	Reader      Reader
	Consistency Consistency
	Lists       Lists
	StatusLog   StatusLog
	Peers       Peers
	Health      Health
	Backups     Backups              // nil: there is no snapshot to be had
	Publication Publication          // nil: nothing is ever known to be published
	SubjectKeys registry.SubjectKeys // nil: none are held
	Tokens      *access.Tokens
	Gate        *access.Gate
	Compactor   Compactor   // nil: the log cannot be compacted
	LogShrunk   float64     // share of a log that a compaction may drop unremarked; 0: DefaultLogShrunk
	Records     Records     // nil: there are no records of use
	Prepared    func() bool // whether the trust lists that the node started with are read; nil: they are
	Bundles     Bundles     // nil: no data is carried in or out
	PublicLists PublicLists // nil: the province publishes none
	Members     Members     // nil: they cannot be changed over HTTP
	Certificate Certificate // of this node in its cluster; nil: it has none
	StatusLists StatusLists // nil: none are held
	Metrics     http.Handler
	Verdicts    Verdicts // zero: not counted
	Logger      *slog.Logger
	Clock       func() time.Time

	Connections int // open at a time at most; 0: 4,096
	PerAddress  int // of them from one address at most; 0: 1,024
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
	handlers    *handlers
	mux         *http.ServeMux
	log         *slog.Logger
}

// New returns a server that does not listen yet.
func New(cfg Config) *Server {
	stopping, stop := context.WithCancel(context.Background())
	s := &Server{
		connections: newConnections(cmp.Or(cfg.Connections, maxConnections), cmp.Or(cfg.PerAddress, maxPerAddress)),
		gate:        cfg.Gate, handlers: newHandlers(stopping, cfg), mux: http.NewServeMux(), log: cfg.Logger,
	}
	for _, rt := range append(s.handlers.routes(), route{"/", anyone, s.noRoute, true}) {
		if rt.enabled {
			s.mux.HandleFunc(rt.pattern, func(w http.ResponseWriter, r *http.Request) {
				(&call{w: w, r: r, log: cfg.Logger, tokens: cfg.Tokens}).serve(&rt)
			})
		}
	}
	s.http = &http.Server{
		Handler:           s,
		ReadHeaderTimeout: readTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		ConnState:         s.connections.follow,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	s.http.RegisterOnShutdown(stop)
	return s
}

// Serve answers on l until Shutdown. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(bounded{l, s.connections}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown stops listening and waits for the requests under way, at most until ctx ends.
func (s *Server) Shutdown(ctx context.Context) error { return s.http.Shutdown(ctx) }

// ServeHTTP applies the address filter and the rate limit, then dispatches the request. A panic becomes a 500 response.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.log.Error("handling a request: panic", "route", r.Pattern, "panic", v, "stack", string(debug.Stack()))
			writeProblem(w, errInternal.Problem)
		}
	}()
	switch s.gate.Admit(r) {
	case http.StatusForbidden:
		writeProblem(w, errAddressForbidden.Problem)
	case http.StatusTooManyRequests:
		writeProblem(w, errRateLimited.Problem)
	default:
		if token := bearerToken(r); token != "" {
			r = r.WithContext(consensus.WithAccess(r.Context(), token))
		}
		s.mux.ServeHTTP(w, r)
	}
}

// noRoute answers what no route takes: 405 where another method would be taken, else 404.
func (s *Server) noRoute(c *call) error {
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
