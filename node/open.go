package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/coordinator/changes"
	"github.com/hutong-project/hutong/node/coordinator/drafts"
	"github.com/hutong-project/hutong/node/mirror/mirrors"
	"github.com/hutong-project/hutong/node/query/objections"
	"github.com/hutong-project/hutong/node/query/upstream"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
)

// ErrMirror is returned for the configuration of a mirror.
var ErrMirror = errors.New("this is the configuration of a mirror: use `hutong mirror --config`")

// Open starts a node. An error names the step that failed.
func Open(cfg *config.Config, log *slog.Logger) (*Node, error) {
	return OpenIn(Environment{}, cfg, log)
}

// An Environment replaces parts of the machine, for tests and measurements.
type Environment = server.Environment

// OpenIn is Open in another environment.
func OpenIn(env Environment, cfg *config.Config, log *slog.Logger) (*Node, error) {
	if cfg.Mirror != nil {
		return nil, ErrMirror
	}
	s := &startup{Node: &Node{cfg: cfg}, witnesses: new(witnesses)}
	s.server = server.New(env, cfg, log, s.owner())
	s.clock, s.metrics = s.server.Clock, s.server.Metrics
	if err := s.openFeatures(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s.Node, nil
}

// A startup is a Node under construction, with the values that only its features share.
type startup struct {
	*Node
	keys       keys
	oidc       *openid.Client // nil without api.oidc
	metrics    *prometheus.Registry
	witnesses  *witnesses
	services   questionServices
	objections *objections.Service
	upstreams  []*upstream.Store
	records    *records.Keeper // nil if records are off
	drafts     drafts.Board
	verifier   *verify.Handler
	mirrors    *mirrors.Board
	changes    changes.Watcher
	operate    *operate.Handler
}

func (s *startup) openKeys() (err error) {
	s.keys, err = openKeys(s.cfg, s.server.Guard)
	s.server.HideNames(s.keys.storage)
	s.log = s.server.Log
	return err
}

func (s *startup) openAudit() error { return s.server.OpenAudit(s.keys.audit, s.registry) }

func (s *startup) listen() error {
	err := s.server.Listen()
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("%w: if this machine is behind a gateway, set its local address with `hutong province move-node --listen`", err)
	}
	return err
}

func (s *startup) openCertificate() (err error) {
	s.certificate, err = openClusterCertificate(s.cfg, s.server.Guard, s.log)
	return err
}

// compactionDelay leaves the cores to the start of the node. See docs/decisions/0057.
const compactionDelay = time.Second

// registryFeature has no Close: Node.Close closes the registry last.
func (s *startup) registryFeature() feature.Feature {
	return feature.Feature{Step: "opening the registry", Open: opening(s.openRegistry), Run: func(ctx context.Context) error { return s.registry.Run(ctx) }}
}

func (s *startup) openRegistry() (err error) {
	c := registryConfig(s.cfg, s.keys, s.witnesses, s.log)
	c.CompactionDelay, c.Network = compactionDelay, s.server.Network
	c.Clock, c.Permit, c.Calls = s.clock, permit(s.cluster.sessions), s.cluster.table
	c.OfficerOf = officerOf(s.cluster.sessions)
	if s.certificate != nil {
		s.certificate.protect(&c)
	}
	if s.registry, err = consensus.Open(c); err != nil {
		return err
	}
	s.cluster.Members = feature.Members{Registry: s.registry}
	return s.metrics.Register(s.registry.Collector())
}

func registryConfig(cfg *config.Config, held keys, w *witnesses, log *slog.Logger) consensus.Config {
	heartbeat := time.Duration(cfg.Cluster.Heartbeat)
	c := consensus.Config{
		Dir: cfg.DataDir, NodeID: cfg.Node, Bind: cmp.Or(cfg.Cluster.Listen, cfg.Self().Address), Advertise: cfg.Self().Address, Bootstrap: cfg.Cluster.Bootstrap,
		Reads: cfg.Reads, Own: cfg.Code(), Pin: cfg.Pin(), Founded: cfg.Founded(), HeadKeys: held.head, OperatorKey: held.operator,
		Storage:   held.storage,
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

// cachesFeature keeps the data that follows the trust lists: their parsed form, tables for their keys, and subject keys.
func (s *startup) cachesFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up the caches", Open: opening(s.openCaches),
		Calls: []feature.Call{feature.Serve(callSubjectKey, s.cluster.serveSubjectKey)},
		Run: func(ctx context.Context) error {
			return feature.Together(ctx, s.server.Known.Run, func(ctx context.Context) error { return s.subjects.Run(ctx, &s.cluster) })
		},
	}
}

func (s *startup) openCaches() (err error) {
	registry := registryAdapter{s.registry}
	s.subjects, err = subjectkeys.Open(subjectkeys.Config{
		Dir: filepath.Join(s.cfg.DataDir, subjectkeys.Folder), Guard: s.server.Guard, Own: s.keys.subject,
		Registry: registry, Logger: s.log.With("part", "subjectkeys"),
	})
	if err != nil {
		return err
	}
	return errors.Join(s.server.OpenKnownKeys(registry), s.metrics.Register(s.subjects.Collector()))
}

// federationFeature has no Close: Node.Close closes the federation before the features that it calls.
func (s *startup) federationFeature() feature.Feature {
	return feature.Feature{
		Step: "starting the federation", Open: opening(s.openFederation),
		Calls: []feature.Call{feature.Serve(callPublished, s.cluster.servePublished), feature.Serve(callConfirmations, s.cluster.serveConfirmations)},
		Run:   func(ctx context.Context) error { return s.federation.Run(ctx) },
	}
}

func (s *startup) openFederation() (err error) {
	f := s.cfg.Federation
	c := federation.Config{
		Listen: f.Listen, Own: s.cfg.Code(), Pin: s.cfg.Pin(), Registry: registryAdapter{s.registry}, SubjectKeys: s.subjects,
		Allow: f.Ranges(), Via: f.Gateways(),
		Exchange: time.Duration(f.Exchange), Clock: s.clock, Logger: s.log.With("part", "federation"), Registerer: s.metrics,
	}
	c.Identity, c.Network = s.keys.identity, s.server.Network
	if s.federationTLCP != nil {
		c.TLCP = s.federationTLCP
	}
	if f.NetworkKey != "" {
		if c.NetworkKey, err = keyfile.LoadFederationKey(f.NetworkKey, s.server.Guard); err != nil {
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
	s.cluster.federation, s.cluster.subjects = s.federation, s.subjects
	return nil
}
