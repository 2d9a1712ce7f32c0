package httpapi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Reader is the registry as the interface reads it.
type Reader interface {
	Reading() *consensus.Reading // a consistent pair of view and status events; the caller closes it
	Leader() (id, address string, self bool)
	CaughtUp() bool                                            // whether this node has held all that its cluster had agreed on, since it started
	NationalChain(from uint64, maxBytes int) ([][]byte, error) // envelopes as carried, in ascending order
}

// Lists takes signed lists. A nil error means adopted and durable in the cluster; a node that has applied the Raft entry
// with the index holds the list.
type Lists interface {
	Adopt(ctx context.Context, chain [][]byte) (index uint64, err error)
	Publish(ctx context.Context, raw []byte) (index uint64, err error)
}

// StatusLog takes status batches. A receipt means durable in the cluster.
type StatusLog interface {
	AppendSigned(ctx context.Context, batch *statuslog.SignedBatch) (consensus.Receipt, error)
	AppendOnce(ctx context.Context, authority, key string, events []statuslog.Event) (consensus.Receipt, error) // key "": none
}

// Health tells how the node itself does.
type Health interface {
	Health() consensus.Health
	Missing(ctx context.Context) []consensus.NodeHealth // nodes of the cluster that are down or far behind
}

// Peers tells how the exchange with the other provinces goes.
type Peers interface {
	Provinces() []ProvinceSync
	Connected() int // peers of which an answered stream proves that they are there
}

// Certificate is what protects the traffic between the nodes of the cluster.
type Certificate interface {
	Expires() time.Time
	Deadlines() []expiry.Deadline
}

// StatusLists tells which status lists are missing or run out.
type StatusLists interface{ Deadlines() []expiry.Deadline }

// A ProvinceSync is the state of the exchange with one province.
type ProvinceSync struct {
	Province  trust.Province `json:"province"`
	Source    string         `json:"source,omitzero"` // peer id that the newest data came from
	LastError string         `json:"lastError,omitzero"`
	CatchUp   *CatchUp       `json:"catchUp,omitzero"`

	LastErrorAt             trust.Time        `json:"lastErrorAt,omitzero"`
	HeadLag, LogLag         uint64            `json:"-"` // behind the highest validly signed head seen, in heads and leaves
	Refusals                map[string]uint64 `json:"-"` // since the node started, by reason
	LastPush, LastPushError string            `json:"-"`
	Peers                   []PeerState       `json:"-"`
}

// A CatchUp tells how far this node is with fetching the leaves that a province's head pins. Nil: it is not at it.
type CatchUp struct {
	Have            uint64   `json:"have"` // leaves held, counted or staged
	Of              uint64   `json:"of"`   // leaves that the head pins
	LeavesPerSecond uint64   `json:"leavesPerSecond"`
	Sources         []string `json:"sources"` // peer ids that gave some
}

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

// times are limits of a request's time. Reading a body ends with the read timeout, so a body that never ends costs one
// connection for that long.
type times struct {
	read, write, idle time.Duration
	propose           time.Duration // how long a write may wait for the cluster
	publish           time.Duration // and after that for another province; all three fit into write
}

var usualTimes = times{read: 10 * time.Second, write: 30 * time.Second, idle: 2 * time.Minute, propose: 10 * time.Second, publish: 8 * time.Second}

// A Server answers over HTTP.
type Server struct {
	cfg   Config
	times times
	http  *http.Server

	saving   sync.Mutex      // held while a snapshot is written
	planning sync.Mutex      // held while a compaction is planned
	stopping context.Context // ends when Shutdown begins

	connections *connections
	batches     *memory       // of status batches under way, and of questions that need a token
	lists       *memory       // of lists under way
	crl         *memory       // of the CRL that is being taken in
	questions   *memory       // of credentials that are files, and of statuses asked about in a body
	files       *turns        // of files that are being judged; texts wait for no place
	importing   chan struct{} // holds one while a CRL is being taken in
	verifying   *slots        // of batches of credentials under way
	judging     chan struct{} // holds one for each part of such a batch that is being judged
}

// New returns a server that does not listen yet.
func New(cfg Config) *Server {
	t := usualTimes
	s := &Server{cfg: cfg, times: t,
		batches: newMemory(maxBatchBodies, maxBatchBodies/4), lists: newMemory(maxListBodies, maxListBodies/4),
		crl: newMemory(2*certs.MaxCRLSize, 2*certs.MaxCRLSize), questions: newMemory(maxQuestionBodies, maxQuestionBodies/4),
		files: newTurns(maxFiles), importing: make(chan struct{}, 1),
		verifying: newSlots(maxBatches, maxBatches/4), judging: make(chan struct{}, runtime.GOMAXPROCS(0))}
	s.connections = newConnections(cmp.Or(cfg.Connections, maxConnections), cmp.Or(cfg.PerAddress, maxPerAddress))
	var stop context.CancelFunc
	s.stopping, stop = context.WithCancel(context.Background())
	s.http = &http.Server{
		Handler:           s.guard(s.routes()),
		ReadHeaderTimeout: t.read,
		ReadTimeout:       t.read,
		WriteTimeout:      t.write,
		IdleTimeout:       t.idle,
		MaxHeaderBytes:    maxHeader,
		ConnState:         s.connections.follow,
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	s.http.RegisterOnShutdown(stop)
	return s
}

// Handler returns the handler with all guards, for tests.
func (s *Server) Handler() http.Handler { return s.http.Handler }

// Serve answers on l until Shutdown. It returns nil after Shutdown.
func (s *Server) Serve(l net.Listener) error {
	if err := s.http.Serve(bounded{l, s.connections}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown stops listening and waits for the requests under way, at most until ctx ends.
func (s *Server) Shutdown(ctx context.Context) error { return s.http.Shutdown(ctx) }

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/verify", s.verify)
	mux.HandleFunc("POST /v1/verify/batch", s.verifyBatch)
	mux.HandleFunc("POST /v1/status-batches", s.statusBatches)
	mux.HandleFunc("POST /v1/crls", s.crls)
	mux.HandleFunc("GET /v1/credentials/status", s.credentialStatus)
	mux.HandleFunc("POST /v1/credentials/status", s.askStatus)
	if s.cfg.Records != nil {
		mux.HandleFunc("POST /v1/credentials/uses", s.credentialUses)
	}
	if s.cfg.PublicLists != nil {
		mux.HandleFunc("POST /v1/status-places", s.statusPlaces)
		mux.HandleFunc("GET /v1/status-lists/{number}", s.publicList)
	}
	mux.HandleFunc("GET /v1/subject-keys", s.subjectKeys)
	mux.HandleFunc("GET /v1/national-list", s.nationalList)
	mux.HandleFunc("POST /v1/national-list", s.adoptNational)
	mux.HandleFunc("GET /v1/trust-lists", s.trustLists)
	mux.HandleFunc("POST /v1/trust-lists", s.publishList)
	mux.HandleFunc("GET /v1/trust-lists/{province}", s.trustList)
	mux.HandleFunc("GET /v1/heads", s.heads)
	if s.cfg.Compactor != nil {
		mux.HandleFunc("GET /v1/compaction", s.planCompaction)
		mux.HandleFunc("POST /v1/compaction", s.compact)
	}
	mux.HandleFunc("GET /v1/node", s.node)
	mux.HandleFunc("GET /v1/federation", s.federation)
	mux.HandleFunc("GET /v1/federation/evidence", s.evidence)
	mux.HandleFunc("GET /v1/federation/export", s.export)
	mux.HandleFunc("POST /v1/federation/import", s.importLine)
	mux.HandleFunc("GET /v1/snapshot", s.snapshot)
	s.memberRoutes(mux)
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	mux.HandleFunc("GET /readyz", s.readyz)
	if s.cfg.Metrics != nil {
		mux.Handle("GET /metrics", s.cfg.Metrics)
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { noRoute(mux, w, r) })
	return mux
}

// noRoute answers what no route takes: 405 where another method would be taken, else 404.
func noRoute(mux *http.ServeMux, w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		other := r.Clone(r.Context())
		other.Method = method
		if _, pattern := mux.Handler(other); strings.HasPrefix(pattern, method+" ") {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		writeProblem(w, problem(http.StatusNotFound, codeNotFound, "No such resource", ""))
		return
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	writeProblem(w, problem(http.StatusMethodNotAllowed, codeMethod, "Not with this method", ""))
}

// guard admits a request by address and rate, and turns a panic into a 500: one bad request never ends the node.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if v := recover(); v != nil {
				s.cfg.Logger.Error("answering a request: panic", "route", r.Pattern, "panic", v, "stack", string(debug.Stack()))
				writeProblem(w, problem(http.StatusInternalServerError, codeInternal, "Something is wrong with this node", ""))
			}
		}()
		switch s.cfg.Gate.Admit(r) {
		case http.StatusForbidden:
			writeProblem(w, problem(http.StatusForbidden, codeForbidden, "This address may not ask here", "api.allow in the node's configuration names who may"))
		case http.StatusTooManyRequests:
			writeProblem(w, problem(http.StatusTooManyRequests, codeTooFast, "Too many requests from this address", ""))
		default:
			if token := access.BearerToken(r.Header.Get("Authorization")); token != "" {
				r = r.WithContext(consensus.WithAccess(r.Context(), token))
			}
			next.ServeHTTP(w, r)
		}
	})
}

func (s *Server) now() trust.Time { return trust.TimeOf(s.cfg.Clock()) }
