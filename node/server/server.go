// Package server is what a node and a mirror have in common: the guard of their keys, access control, the listeners, the audit log, the
// HTTP interface and the life cycle.
//
// Each of the two has a list of features (node/features.go and node/mirror/features.go). The Open methods of a Server are steps of those
// lists. The package knows neither Raft nor the federation.
package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/base/sdnotify"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/apitls"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/knownkeys"
	"github.com/hutong-project/hutong/trust"
)

// An Environment replaces parts of the machine, for tests and measurements. The zero value replaces nothing.
type Environment struct {
	Clock     func() time.Time  // for signing and checking times; timers still use the system clock
	Network   transport.Network // for HTTP, the cluster, the federation and the licence store
	KeyRounds int               // see keyfile.Guard.Rounds
}

// A Server runs the features of a node or a mirror. The steps set its exported fields, and others only read them.
type Server struct {
	Environment // Clock is never nil
	Config      *config.Config
	Log         *slog.Logger // HideNames replaces it
	Metrics     *prometheus.Registry

	Guard  keyfile.Guard     // from OpenGuard
	Tokens *access.Tokens    // from OpenAccess
	Pairs  Pairs             // from OpenListeners
	Audit  *auditlog.Log     // from OpenAudit; nil without keys.audit
	Known  *knownkeys.Keeper // from OpenKnownKeys

	owner    Owner
	features []feature.Feature // those that are open and on
	holder   *holderWatch
	gate     *access.Gate
	listener net.Listener
	sides    []sideListener
	https    *apitls.Files // nil without api.tls
	api      *httpapi.Server
	service  *sdnotify.Service // nil without a service manager
}

// An Owner is the node or the mirror that a Server runs.
type Owner struct {
	// Close releases everything in the right order, and calls Server.Close for that. It must be idempotent.
	Close func() error
	// CloseLast makes Run wait until the features have returned before it calls Close. None of them may need Close to return.
	CloseLast bool
	// Probe calls the parts whose hanging the watchdog must notice.
	Probe func()
	// Details returns more attributes for the line in the log that announces the start.
	Details func() []any
}

// New returns a Server that has opened nothing.
func New(env Environment, cfg *config.Config, log *slog.Logger, owner Owner) *Server {
	if env.Clock == nil {
		env.Clock = time.Now
	}
	s := &Server{Environment: env, Config: cfg, Log: log, Metrics: prometheus.NewRegistry(), owner: owner}
	s.Metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s
}

// Addr returns the address on which HTTP is served.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Now returns the time of the clock.
func (s *Server) Now() trust.Time { return trust.TimeOf(s.Clock()) }

// OpenFeatures opens the features in order, and keeps those that are on. complete adds to what the Server offers them. An error names the
// step that failed.
func (s *Server) OpenFeatures(all []feature.Feature, complete func(*feature.Host)) error {
	for _, f := range all {
		var err error
		if f.Open != nil {
			host := &feature.Host{Config: s.Config, Clock: s.Clock, Log: s.Log, Metrics: s.Metrics}
			complete(host)
			err = f.Open(host)
		}
		switch {
		case err == nil:
			s.features = append(s.features, f)
		case !errors.Is(err, feature.ErrOff):
			return fmt.Errorf("%s: %w", cmp.Or(f.Step, "opening a feature"), err)
		}
	}
	return nil
}

// OpenAccess reads api.tokens, api.allow and api.rate.
func (s *Server) OpenAccess() (err error) {
	api := s.Config.API
	if s.Tokens, err = access.Open(api.Tokens, access.Options{Signed: s.Config.Source.Signed, MachineTokensOnly: api.MachineTokensOnly, Clock: s.Clock}); err != nil {
		return err
	}
	s.Tokens.LogTo(s.Log)
	s.gate, err = access.NewGate(api.Allow, api.Rate.PerSecond, api.Rate.Burst)
	return err
}

// OpenKnownKeys sets up the tables of verify.tablesMiB. The caller runs Known.
func (s *Server) OpenKnownKeys(registry knownkeys.Registry) error {
	s.Known = knownkeys.New(registry, s.Config.Verify.Tables(), s.Log.With("part", "knownkeys"))
	return s.Known.Register(s.Metrics)
}

// Close releases what the steps acquired, without waiting for requests. It is idempotent. The order is: the listeners; sources, which
// stops whatever else calls the features; the audit log; the features, the last one first; and registry, which they all use.
func (s *Server) Close(sources, registry func() error) error {
	defer s.Guard.Close()
	errs := []error{s.closeListeners(), sources()}
	s.closeAudit()
	for _, f := range slices.Backward(s.features) {
		if f.Close != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(append(errs, registry())...)
}
