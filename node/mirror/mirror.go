// Package mirror assembles a mirror: a read-only verifier that a city or an office runs close to
// its clients. Unlike a node, a mirror takes no part in Raft, signs no heads and appears in no
// signed list, so the federation need not trust it.
//
// A mirror downloads the signed lists, heads and log entries from an upstream, which is a node,
// another mirror or a directory (docs/formats/files.md). It verifies them as a node verifies a
// peer's, and stores them in a standalone registry. An upstream can therefore delay or withhold
// data, but cannot forge it. The registry's rules, the verdicts and the HTTP server are the same
// code as in a node; features.go lists the parts. What only a node can do is forwarded (package
// home) or refused with ErrNodeOnly.
//
// A mirror that loses its upstream goes on answering, and its data ages as a node's would in an
// outage. It tells clients when they should prefer another server (Mirror.isFresh), and it gives
// indeterminate verdicts while its clock is in doubt (clockWatch).
package mirror

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/mirror/home"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/verify"
)

// ErrNotMirror is returned for the configuration of a node.
var ErrNotMirror = errors.New("this configuration has no mirror section; use `hutong node run --config`")

// Config holds the settings and dependencies of a Mirror.
type Config struct {
	Settings    *config.Config // from config.Load, or after Complete
	Logger      *slog.Logger
	Environment server.Environment
}

// A Mirror is a running mirror.
type Mirror struct {
	server          *server.Server
	cfg             *config.Config
	registry        *standalone.Registry
	follower        *files.Follower
	httpClients     []*http.Client      // of the upstreams and the home nodes
	fileService     mirrorfiles.Service // for the mirrors that follow this one
	operatorHandler operate.Handler
	upstreamDirs    []*files.Directory
	clockWatch      *clockWatch
	versionFollower versionFollower
	homeLink        *home.Link    // nil in SyncOnce
	caughtUp        atomic.Bool   // the first catch-up has completed
	verifyConfig    verify.Config // earlier features may add to it
}

// Open starts a mirror. It succeeds even if no upstream is reachable. An error names the step that
// failed.
func Open(cfg Config) (*Mirror, error) { return open(cfg, (*Mirror).allFeatures) }

func open(cfg Config, listFeatures func(*Mirror) []feature.Feature) (*Mirror, error) {
	if cfg.Settings.Mirror == nil {
		return nil, ErrNotMirror
	}

	m := &Mirror{cfg: cfg.Settings}
	m.server = server.New(cfg.Environment, m.cfg, cfg.Logger, server.Hooks{
		Close:                  m.Close,
		CloseAfterFeaturesExit: true, // a closed registry shows an empty view, which the follower does not expect
		ProbeLiveness:          func() { m.State() },
		LogAttrs: func() []any {
			return []any{"dir", m.cfg.DataDir, "upstreams", m.cfg.Mirror.Upstreams}
		},
	})
	if err := m.server.OpenSettings(); err != nil {
		return nil, err
	}

	m.cfg = m.server.Config
	if err := m.server.OpenFeatures(listFeatures(m)); err != nil {
		return nil, errors.Join(err, m.Close())
	}

	return m, nil
}

// Addr returns the address on which HTTP is served.
func (m *Mirror) Addr() string { return m.server.Addr() }

// Run serves until ctx is done or a component fails, and then stops the mirror. It returns nil
// after a clean shutdown.
func (m *Mirror) Run(ctx context.Context) error { return m.server.Run(ctx) }

// Close releases everything that Open acquired, without waiting for requests. It is idempotent.
func (m *Mirror) Close() error {
	return m.server.Close(func() error {
		for _, c := range m.httpClients {
			c.CloseIdleConnections()
		}

		return nil
	}, func() error {
		if m.registry == nil {
			return nil
		}

		return m.registry.Close()
	})
}

// Run opens a mirror and serves until ctx is done; see server.Serve.
func Run(ctx context.Context, cfg Config, reloadCh <-chan *config.Config) error {
	return server.Serve(ctx, cfg.Logger, reloadCh, func() (*server.Server, error) {
		m, err := Open(cfg)
		if err != nil {
			return nil, err
		}

		return m.server, nil
	})
}

// SyncOnce brings the folder up to date from the first upstream that works, and does not serve
// anything. It fails unless the folder then has everything that this upstream offers and the clock
// is not in doubt. The fetched data is kept in either case.
func SyncOnce(ctx context.Context, cfg Config) (state api.MirrorState, err error) {
	m, err := open(cfg, (*Mirror).syncFeatures)
	if err != nil {
		return state, err
	}

	defer func() { err = errors.Join(err, m.Close()) }()

	if err = m.follower.SyncOnce(ctx); err == nil && m.registry.View().LatestCommandTime.IsZero() {
		err = errors.New("the upstream does not have a head from any province yet")
	} else if err == nil {
		err = m.markCaughtUp()
	}

	err = errors.Join(err, m.publishOnce(ctx)) // one refused province must not hold back the others
	err = errors.Join(err, m.registry.Migrate(ctx))
	if reason := m.clockWatch.contradictionReason(); reason != "" {
		err = errors.Join(errors.New(reason), err)
	}

	state, _ = m.State()
	return state, err
}

// CheckConfig opens the files that a configuration names, and starts nothing.
func CheckConfig(cfg *config.Config) error {
	if cfg.Mirror == nil {
		return ErrNotMirror
	}

	if err := cfg.CheckSignature(); err != nil {
		return err
	}

	m, err := open(Config{Settings: cfg, Logger: slog.New(slog.DiscardHandler)}, func(m *Mirror) []feature.Feature {
		return []feature.Feature{m.server.ProtectorFeature(false), feature.Step("opening the keys", m.openKeys)}
	})
	if err != nil {
		return err
	}

	_, err = m.openUpstreams()
	if err == nil { // Both steps may read the same token, so report an error only once.
		_, err = m.loadHomeLinkConfig()
	}

	return errors.Join(
		err,
		m.server.CheckDataDir(),
		server.CheckNationalList(cfg),
		server.CheckHTTPS(cfg, m.server.Protector),
		server.CheckTLCPPairs(cfg, m.server.Protector),
		m.Close(),
	)
}
