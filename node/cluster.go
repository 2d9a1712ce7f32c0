package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// compactionDelay leaves the cores to the start of the node.
const compactionDelay = time.Second

// registryFeature has no Close: Node.Close closes the registry last. tokens identifies the clients
// whose requests other nodes forward.
func (n *Node) registryFeature(tokens access.Authenticator, mirrors func(*registry.View) []string) feature.Feature {
	s := n.server
	f := feature.Step("opening the registry", func() error {
		c := registryConfig(s.Config, s.Keys, &n.peers.federationRef, s.Log)
		c.CompactionDelay = compactionDelay
		c.Network = s.Network
		c.Clock = s.Clock
		c.Permit = permit(tokens)
		c.OfficerOf = officerOf(tokens)
		c.Calls = n.calls
		c.Mirrors = mirrors
		n.certificate.protect(&c)
		opened, err := consensus.Open(c)
		if err != nil {
			return err
		}

		s.SetRegistry(opened)
		return s.Metrics.Register(opened.Collector())
	})

	f.Run = func(ctx context.Context) error { return s.Registry.Run(ctx) }
	return f
}

func registryConfig(cfg *config.Config, held feature.Keys, w *federationRef, log *slog.Logger) consensus.Config {
	raftHeartbeat := time.Duration(cfg.Cluster.RaftHeartbeat)
	c := consensus.Config{
		Dir:              cfg.DataDir,
		NodeID:           cfg.Node,
		Bind:             cmp.Or(cfg.Cluster.Listen, cfg.Self().Address),
		Advertise:        cfg.Self().Address,
		Bootstrap:        cfg.Cluster.Bootstrap,
		Reads:            cfg.Reads,
		Own:              cfg.Code(),
		Pin:              cfg.Pin(),
		Founded:          cfg.ClusterID(),
		HeadKeys:         held.Head,
		OperatorKey:      held.Operator,
		Storage:          held.Storage,
		Federation:       w,
		PeerClock:        w.peerClock,
		PeerProgress:     w.peerProgress,
		Logger:           log.With("part", "consensus"),
		HeartbeatTimeout: raftHeartbeat,
		ElectionTimeout:  raftHeartbeat,
		DiskLimit:        time.Duration(cfg.Disk.Limit),
		Reserve:          cfg.Disk.Reserve(),
		Cache:            int64(cfg.Disk.CacheMiB) << 20,
		AuditShare:       cfg.Disk.AuditShare,
		Autopilot: consensus.Autopilot{
			Off:           cfg.Cluster.Autopilot.Off,
			LastContact:   time.Duration(cfg.Cluster.Autopilot.LastContact),
			MaxTrailing:   cfg.Cluster.Autopilot.MaxTrailing,
			Stabilization: time.Duration(cfg.Cluster.Autopilot.Stabilization),
		},
	}
	for _, m := range cfg.Cluster.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Address: m.Address, Joined: m.Joined})
	}

	return c
}

// admit checks the caller on every call, because a removed node may still have an open connection.
func (n *Node) admit(from string) error {
	if !n.serving.Load() {
		return errors.New("the node is still starting")
	}

	if !slices.Contains(n.server.Members.Others(), from) {
		return trust.Refuse(trust.UnknownMember, "%.100q is not a member of the cluster", from)
	}

	return nil
}

// permit implements consensus.Config.Permit with the same rules as the HTTP interface.
func permit(tokens access.Authenticator) func(token, authority string) error {
	return func(token, authority string) error {
		who, err := tokens.Principal(token)
		switch {
		case err != nil:
			return err
		case authority == "" && !who.Operator():
			return errors.New("it is not an operator's token")
		case authority == statuslog.CRLAuthority && who.Authority != "": // the forwarding node has verified the CRL
		case authority != who.Authority:
			return errors.New("it belongs to another authority")
		}

		return nil
	}
}

// officerOf implements consensus.Config.OfficerOf.
func officerOf(tokens access.Authenticator) func(token string) state.Officer {
	return func(token string) state.Officer {
		who, _ := tokens.Principal(token) // permit reports an unknown token
		return issuing.OfficerOf(who)
	}
}
