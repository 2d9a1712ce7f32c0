package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/openid"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/console"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keys/keyfile"
	"github.com/hutong-project/hutong/node/ops/expiry"
	"github.com/hutong-project/hutong/node/services/records"
	"github.com/hutong-project/hutong/node/services/sharing"
	"github.com/hutong-project/hutong/node/status/knownkeys"
	"github.com/hutong-project/hutong/node/status/ownlists"
	"github.com/hutong-project/hutong/node/status/packs"
	"github.com/hutong-project/hutong/node/status/statuslists"
	"github.com/hutong-project/hutong/node/status/subjectkeys"
)

// Open starts a node. An error names the step that failed.
func Open(cfg *config.Config, log *slog.Logger) (*Node, error) {
	return OpenIn(Environment{}, cfg, log)
}

// An Environment replaces parts of the machine, for tests and measurements. The zero value replaces nothing.
type Environment struct {
	Clock     func() time.Time  // for signing and checking times; timers still use the system clock
	Network   transport.Network // for HTTP, the cluster, the federation and the licence store
	KeyRounds int               // see keyfile.Guard.Rounds
}

// OpenIn is Open in another environment.
func OpenIn(env Environment, cfg *config.Config, log *slog.Logger) (*Node, error) {
	if env.Clock == nil {
		env.Clock = time.Now
	}
	s := &startup{Node: &Node{cfg: cfg, log: log, clock: env.Clock}, env: env, metrics: prometheus.NewRegistry(), witnesses: new(witnesses)}
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"checking the signed files", s.checkSignature},
		{"opening the keys", s.openKeys},
		{"setting up access control", s.openAccess},
		{"setting up sessions", s.openSessions},
		{"listening for HTTP on api.listen", s.listen}, // the most common failure; nothing has been written yet
		{"setting up api.tls", s.openHTTPS},
		{"setting up cluster.tls or cluster.tlcp", s.openCertificate},
		{"setting up federation.tlcp", s.openFederationTLCP},
		{"setting up TLCP for HTTP, api.console and api.monitor", s.openListeners},
		{"opening the registry", s.openRegistry},
		{"opening the audit log", s.openAudit},
		{"setting up the caches", s.openCaches},
		{"setting up the status lists", s.openStatusLists},
		{"opening the records of use", s.openRecords},
		{"setting up the reports", s.openOperations},
		{"setting up the objections", s.openObjections},
		{"starting the federation", s.openFederation},
		{"setting up the licence store", s.openUpstream},
		{"setting up the services", s.openServices},
		{"setting up api.sharing", s.openSharing},
		{"setting up the HTTP interface", s.openAPI},
	} {
		if err := step.run(); err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", step.name, err), s.Close())
		}
	}
	return s.Node, nil
}

// A startup is a Node under construction, with the values that only the steps of OpenIn share.
type startup struct {
	*Node
	env       Environment
	keys      keys
	tokens    *access.Tokens
	gate      *access.Gate
	oidc      *openid.Client // nil without api.oidc
	metrics   *prometheus.Registry
	witnesses *witnesses
	sharing   *sharing.Handler // nil without api.sharing
}

func (s *startup) openKeys() (err error) {
	s.holder = newHolderWatch(s.log, s.metrics)
	if s.guard, err = observedGuard(s.cfg, s.holder.observe); err != nil {
		return err
	}
	s.guard.Rounds = s.env.KeyRounds
	files := SecretFiles(s.cfg)
	s.holder.probe = func() error { return checkHeld(s.guard, files) }
	s.keys, err = openKeys(s.cfg, s.guard)
	s.log = withPseudonyms(s.log, s.keys.storage)
	return err
}

func (s *startup) openAccess() (err error) {
	api := s.cfg.API
	if s.tokens, err = access.Open(api.Tokens, access.Options{Signed: s.cfg.Source.Signed, MachineTokensOnly: api.MachineTokensOnly, Clock: s.clock}); err != nil {
		return err
	}
	s.tokens.LogTo(s.log)
	s.gate, err = access.NewGate(api.Allow, api.Rate.PerSecond, api.Rate.Burst)
	return err
}

func (s *startup) listen() (err error) {
	s.listener, err = transport.OrTCP(s.env.Network).Listen(s.cfg.API.Listen)
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("%w: if this machine is behind a gateway, set its local address with `hutong province move-node --listen`", err)
	}
	return err
}

func (s *startup) openCertificate() (err error) {
	s.certificate, err = openClusterCertificate(s.cfg, s.guard, s.log)
	return err
}

// compactionDelay leaves the cores to the start of the node. See docs/decisions/0057.
const compactionDelay = time.Second

func (s *startup) openRegistry() (err error) {
	c := registryConfig(s.cfg, s.keys, s.witnesses, s.log)
	c.CompactionDelay, c.Network = compactionDelay, s.env.Network
	c.Clock, c.Permit, c.Calls = s.clock, permit(s.cluster.sessions), s.cluster.table()
	c.OfficerOf = officerOf(s.cluster.sessions)
	if s.certificate != nil {
		s.certificate.protect(&c)
	}
	if s.registry, err = consensus.Open(c); err != nil {
		return err
	}
	return s.metrics.Register(s.registry.Collector())
}

func registryConfig(cfg *config.Config, held keys, w *witnesses, log *slog.Logger) consensus.Config {
	heartbeat := time.Duration(cfg.Cluster.Heartbeat)
	c := consensus.Config{
		Dir: cfg.DataDir, NodeID: cfg.Node, Bind: cmp.Or(cfg.Cluster.Listen, cfg.Self().Address), Advertise: cfg.Self().Address, Bootstrap: cfg.Cluster.Bootstrap,
		Reads: cfg.Reads, Own: cfg.Code(), Pin: cfg.Pin(), Founded: cfg.Founded(), HeadKeys: held.head, OperatorKey: held.operator,
		PublicLists: cfg.API.StatusLists, Storage: held.storage,
		Witnesses: w, PeerClock: w.peerClock, PeerProgress: w.peerProgress, Logger: log.With("part", "consensus"),
		HeartbeatTimeout: heartbeat, ElectionTimeout: heartbeat,
		DiskLimit: time.Duration(cfg.Disk.Limit), Reserve: cfg.Disk.Reserve(), Cache: int64(cfg.Disk.CacheMiB) << 20, AuditShare: cfg.Disk.AuditShare,
		Autopilot: consensus.Autopilot{
			Off: cfg.Cluster.Autopilot.Off, LastContact: time.Duration(cfg.Cluster.Autopilot.LastContact),
			MaxTrailing: cfg.Cluster.Autopilot.MaxTrailing, Stabilization: time.Duration(cfg.Cluster.Autopilot.Stabilization),
		},
	}
	for _, m := range cfg.Cluster.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Address: m.Address, Joined: m.Joined})
	}
	return c
}

// openCaches sets up the data that follows the trust lists: their parsed form, tables for their keys, and subject keys.
func (s *startup) openCaches() (err error) {
	registry := registryAdapter{s.registry}
	s.ahead = &readahead{view: registry.View, changed: registry.Changed}
	s.known = knownkeys.New(registry, s.cfg.Verify.Tables(), s.log.With("part", "knownkeys"))
	s.subjects, err = subjectkeys.Open(subjectkeys.Config{
		Dir: filepath.Join(s.cfg.DataDir, "subject-keys"), Guard: s.guard, Own: s.keys.subject,
		Registry: registry, Logger: s.log.With("part", "subjectkeys"),
	})
	if err != nil {
		return err
	}
	return errors.Join(s.known.Register(s.metrics), s.metrics.Register(s.subjects.Collector()))
}

func (s *startup) openStatusLists() (err error) {
	settings := statuslists.Config{Registry: registryAdapter{s.registry}, Allow: s.cfg.StatusLists.Ranges(), Logger: s.log.With("part", "statuslists")}
	if settings.Roots, err = readRoots(s.cfg, "statusLists.ca", s.cfg.StatusLists.CA); err != nil {
		return err
	}
	settings.TLCP = s.httpPairs[config.StatusListsTLCP].ClientConfig()
	s.lists = statuslists.New(settings)
	return nil
}

// recordsDir is the subdirectory of the data directory for records of use.
const recordsDir = "records"

func (s *startup) openRecords() error {
	cfg := s.cfg
	dir, log := filepath.Join(cfg.DataDir, recordsDir), s.log.With("part", "records")
	if cfg.Records.Off {
		records.Remove(store.Disk, dir, log) // old records would otherwise never expire
		return nil
	}
	s.records = records.Open(records.Config{
		Dir: dir, Own: cfg.Code(), Node: cfg.Node, Keep: time.Duration(cfg.Records.Keep), MaxBytes: cfg.Records.Bytes(),
		SendEvery: time.Duration(cfg.Federation.Exchange), Registry: registryAdapter{s.registry}, Logger: log, Clock: s.clock, FS: store.Disk,
		Keys: s.keys.storage,
	})
	return s.metrics.Register(s.records)
}

func (s *startup) openFederation() (err error) {
	f := s.cfg.Federation
	c := federation.Config{
		Listen: f.Listen, Own: s.cfg.Code(), Registry: registryAdapter{s.registry}, SubjectKeys: s.subjects, Allow: f.Ranges(), Via: f.Gateways(),
		Exchange: time.Duration(f.Exchange), Clock: s.clock, Logger: s.log.With("part", "federation"), Registerer: s.metrics,
	}
	c.Identity, c.Network = s.keys.identity, s.env.Network
	if s.federationTLCP != nil {
		c.TLCP = s.federationTLCP
	}
	if f.NetworkKey != "" {
		if c.NetworkKey, err = keyfile.LoadFederationKey(f.NetworkKey, s.guard); err != nil {
			return err
		}
	}
	if s.records != nil {
		c.Records = s.records
	}
	if s.federation, err = federation.New(c); err != nil {
		return err
	}
	s.witnesses.Store(s.federation)
	s.cluster.serve(s.registry, s.federation, s.subjects, s.records)
	return nil
}

func (s *startup) openAPI() error {
	s.metrics.MustRegister(expiry.Collector(s.deadlines))
	s.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	c := httpapi.Config{
		Node: s.cfg.Node, Province: s.cfg.Code(),
		Reader: s.registry, Consistency: s.registry, Lists: s.registry, StatusLog: s.registry, Peers: peerStatus{s.federation},
		Members:  membership{s.registry.Cluster()},
		Prepared: s.ahead.Done,
		Asker:    s.services.asker, Home: s.services.home, Sharing: s.sharing,
		StatusLists: s.lists, Pairs: s.pairDeadlines,
		Console:     console.NewWithBuilder(os.Getenv(console.BuilderVariable)),
		HeadKeys:    s.keys.head,
		Bundles:     s.registry,
		Packs:       packs.New(packs.Config{Own: s.cfg.Code(), Source: s.registry, HeadKeys: s.keys.head, Clock: s.clock}),
		Compactor:   s.registry,
		Objections:  s.objections,
		LogShrunk:   s.cfg.Federation.LogShrunk,
		Publication: &s.cluster, Backups: s.cluster.operations.journal, Health: s.registry,
		Tokens: s.tokens, Sessions: s.cluster.sessions, OIDC: s.oidc, Proxies: s.cfg.API.Proxies(), Gate: s.gate, SubjectKeys: s.subjects,
		Signatures: s.signedRequests(), Challenge: s.cluster.nonces.Challenge(),
		Proposals: s.registry, Confirmations: &s.cluster,
		Metrics: promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{}),
		Usage:   httpapi.NewUsage(s.metrics), Operations: &s.cluster.operations,
		Logger: s.log, Clock: s.clock,
	}
	if s.certificate != nil {
		c.Certificate = s.certificate
	}
	if s.records != nil {
		c.Records = clusterRecords{s.records, &s.cluster}
	}
	if s.cfg.API.StatusLists != "" {
		lists := ownlists.New(ownlists.Config{Own: s.cfg.Code(), Source: s.registry, Signer: s.keys.lists, Clock: s.clock})
		c.PublicLists = publicLists{s.registry, lists}
	}
	c.TLCP = s.httpPairs[config.APITLCP].ServerConfig(s.cfg.API.RequireClientCertificate)
	if s.https != nil {
		c.TLS = s.https.ServerConfig()
	}
	c.DoubtWarnings = s.cluster.operations.doubts.warnings
	c.PairWarnings = s.federationTLCP.Warnings
	c.HolderWarning = s.holder.warning
	if s.audit != nil {
		c.Audit = s.audit
	}
	s.api = httpapi.New(c)
	return nil
}
