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
// outage. It tells clients when they should prefer another server (Mirror.fresh), and it gives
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

// ErrNode is returned for the configuration of a node.
var ErrNode = errors.New("this configuration has no section mirror: use `hutong node run --config`")

// Config holds the settings and dependencies of a Mirror.
type Config struct {
	Settings    *config.Config // from config.Load, or after Complete
	Logger      *slog.Logger
	Environment server.Environment
}

// A Mirror is a running mirror.
type Mirror struct {
	server    *server.Server
	cfg       *config.Config
	registry  *standalone.Registry
	follower  *files.Follower
	clients   []*http.Client      // of the upstreams and the home nodes
	files     mirrorfiles.Service // for the mirrors that follow this one
	operate   operate.Handler
	dirs      []*files.Directory // among the upstreams
	clock     *clockWatch
	home      *home.Link    // nil in Once
	caughtUp  atomic.Bool   // the folder has had all data at some time
	verifying verify.Config // earlier features may add to it
}

// Open starts a mirror. It needs no upstream to be reachable. An error names the step that failed.
func Open(cfg Config) (*Mirror, error) { return open(cfg, (*Mirror).list) }

func open(cfg Config, list func(*Mirror) []feature.Feature) (*Mirror, error) {
	if cfg.Settings.Mirror == nil {
		return nil, ErrNode
	}

	m := &Mirror{cfg: cfg.Settings}
	m.server = server.New(cfg.Environment, m.cfg, cfg.Logger, server.Owner{
		Close:     m.Close,
		CloseLast: true, // a closed registry shows an empty view, which the follower does not expect
		Probe:     func() { m.State() },
		Details:   func() []any { return []any{"dir", m.cfg.DataDir, "upstreams", m.cfg.Mirror.Upstreams} },
	})
	if err := m.server.OpenSettings(); err != nil {
		return nil, err
	}

	m.cfg = m.server.Config
	if err := m.server.OpenFeatures(list(m)); err != nil {
		return nil, errors.Join(err, m.Close())
	}

	return m, nil
}

// Addr returns the address on which HTTP is served.
func (m *Mirror) Addr() string { return m.server.Addr() }

// Run serves until ctx ends or a component fails, and then stops the mirror. It returns nil after a
// clean shutdown.
func (m *Mirror) Run(ctx context.Context) error { return m.server.Run(ctx) }

// Close releases everything that Open acquired, without waiting for requests. It is idempotent.
func (m *Mirror) Close() error {
	return m.server.Close(func() error {
		for _, c := range m.clients {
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

// Run opens a mirror and serves until ctx ends: see server.Serve.
func Run(ctx context.Context, cfg Config, changes <-chan *config.Config) error {
	return server.Serve(ctx, cfg.Logger, changes, func() (*server.Server, error) {
		m, err := Open(cfg)
		if err != nil {
			return nil, err
		}

		return m.server, nil
	})
}

// Once brings the folder up to date from the first upstream that works, and serves nothing. It
// fails unless the folder then has all that this upstream offers and the clock is beyond doubt.
// What it has fetched stays in either case.
func Once(ctx context.Context, cfg Config) (state api.MirrorState, err error) {
	m, err := open(cfg, (*Mirror).following)
	if err != nil {
		return state, err
	}

	defer func() { err = errors.Join(err, m.Close()) }()

	if err = m.follower.SyncOnce(ctx); err == nil && m.registry.View().LatestCommandTime.IsZero() {
		err = errors.New("the upstream has no head of any province yet")
	} else if err == nil {
		err = m.markCaughtUp()
	}

	err = errors.Join(err, m.publishOnce(ctx)) // one refused province must not hold back the others
	if doubt := m.clock.contradiction(); doubt != "" {
		err = errors.Join(errors.New(doubt), err)
	}

	return m.State(), err
}

// Check opens the files that a configuration names, and starts nothing.
func Check(cfg *config.Config) error {
	if cfg.Mirror == nil {
		return ErrNode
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

	_, err = m.sources()
	if err == nil { // both may read the same token
		_, err = m.homeConfig()
	}

	return errors.Join(
		err,
		m.server.CheckDataDir(),
		server.CheckNational(cfg),
		server.CheckHTTPS(cfg, m.server.Protector),
		server.CheckPairs(cfg, m.server.Protector),
		m.Close(),
	)
}
