// Package node assembles a node from one configuration: the cluster's registry (consensus), the exchange with other provinces
// (federation) and the HTTP interface.
//
// features.go lists its parts. Open opens them in order and closes them if one fails. Run serves until its context ends or a component
// fails. It stops HTTP first, so that no new requests arrive. It then stops the federation, which writes to the registry. The registry
// stops last: it transfers leadership and closes its stores.
package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/tlcpnodes"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/verify/subjectkeys"
	"github.com/hutong-project/hutong/trust"
)

// A Node is a running node.
type Node struct {
	server      *server.Server
	cfg         *config.Config
	log         *slog.Logger
	clock       func() time.Time
	registry    *consensus.Registry
	federation  *federation.Node
	cluster     cluster
	subjects    *subjectkeys.Keeper
	certificate clusterCertificate // nil for plain TCP

	federationTLCP *tlcpnodes.Federation // nil without federation.tlcp
}

// Addr returns the address on which HTTP is served.
func (n *Node) Addr() string { return n.server.Addr() }

func (n *Node) now() trust.Time { return n.server.Now() }

// deadlines returns the expiry times of the lists, heads and certificates that the node depends on.
func (n *Node) deadlines() []expiry.Deadline {
	all := expiry.Of(registryAdapter{n.registry}.View(), n.now())
	all = append(all, n.server.HTTPSDeadlines()...)
	if n.certificate != nil {
		all = append(all, n.certificate.Deadlines()...)
	}
	all = append(all, n.pairDeadlines()...)
	return append(all, n.cfg.HolidayDeadlines(n.now())...)
}

// Run serves until ctx ends or a component fails, and then stops the node. It returns nil after a clean shutdown.
func (n *Node) Run(ctx context.Context) error { return n.server.Run(ctx) }

// Close releases everything that Open acquired, without waiting for requests. It is idempotent.
func (n *Node) Close() error {
	return n.server.Close(func() error { // the federation receives questions and writes records
		if n.federation == nil {
			return nil
		}
		return n.federation.Close()
	}, func() error {
		if n.registry == nil {
			return nil
		}
		return n.registry.Close()
	})
}

// Reconfigure applies the settings that can change at run time. It reports whether other settings changed and need a restart.
func (n *Node) Reconfigure(cfg *config.Config) (restart bool) { return n.server.Reconfigure(cfg) }

// Run opens a node and serves until ctx ends: see server.Serve.
func Run(ctx context.Context, cfg *config.Config, log *slog.Logger, changes <-chan *config.Config) error {
	return server.Serve(ctx, log, changes, func() (*server.Server, error) {
		n, err := Open(cfg, log)
		if err != nil {
			return nil, err
		}
		return n.server, nil
	})
}

func (n *Node) owner() server.Owner {
	return server.Owner{
		Close: n.Close,
		Probe: func() {
			reading := n.registry.Reading()
			defer reading.Close()
			n.registry.Leader()
			n.federation.Connected()
		},
		Details: func() []any { return []any{"p2p", n.federation.Addrs(), "peer", n.federation.ID().String()} },
	}
}
