package node

import (
	"errors"
	"fmt"
	"log/slog"
	"syscall"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
)

// ErrMirrorConfig is returned if the configuration is for a mirror rather than a node.
var ErrMirrorConfig = errors.New("the configuration is for a mirror, not a node; use `hutong node run --config`")

// Open starts a node. An error names the step that failed.
func Open(cfg *config.Config, log *slog.Logger) (*Node, error) {
	return OpenWithEnvironment(Environment{}, cfg, log)
}

// An Environment replaces parts of the machine, for tests and measurements.
type Environment = server.Environment

// OpenWithEnvironment is like Open, but runs the node in the given environment.
func OpenWithEnvironment(env Environment, cfg *config.Config, log *slog.Logger) (*Node, error) {
	if cfg.Mirror != nil {
		return nil, ErrMirrorConfig
	}

	n := newNode(env, cfg, log)
	if err := n.server.OpenSettings(); err != nil {
		return nil, err
	}

	features := n.features()
	n.clusterCallHandlers = feature.CallTable(features, n.checkClusterCaller)
	if err := n.server.OpenFeatures(features); err != nil {
		return nil, errors.Join(err, n.Close())
	}

	n.isServing.Store(true)
	return n, nil
}

// newNode returns a Node whose features have not been opened yet.
func newNode(env Environment, cfg *config.Config, log *slog.Logger) *Node {
	n := new(Node)
	n.server = server.New(env, cfg, log, server.Hooks{
		Close:    n.Close,
		StepDown: func() { n.server.Registry.StepDown() },
		ProbeLiveness: func() {
			tx := n.server.Registry.ReadTx()
			defer tx.Close()

			n.server.Registry.Leader()
			n.federation.ConnectedPeerCount()
		},
		LogAttrs: func() []any { return []any{"p2p", n.federation.Addrs(), "peer", n.federation.ID().String()} },
	})

	return n
}

func (n *Node) listenHTTP() error {
	err := n.server.Listen()
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return fmt.Errorf("%w: if this machine is behind a gateway, set its local address with `hutong province node move --listen`",
			err)
	}

	return err
}
