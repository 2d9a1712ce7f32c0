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

// compactionDelay postpones compaction so that it does not compete for the CPU while the node
// starts.
const compactionDelay = time.Second

// registryFeature returns the feature that opens and runs the registry. It has no Close, because
// Node.Close closes the registry last. authenticator identifies the clients whose requests other
// nodes forward.
func (n *Node) registryFeature(
	authenticator access.Authenticator,
	awaitedMirrors func(*registry.View) []string,
) feature.Feature {
	srv := n.server
	registryFeature := feature.Step("opening the registry", func() error {
		registryCfg := registryConfig(srv.Config, srv.Keys, &n.federation.nodeRef, srv.Log)
		registryCfg.CompactionDelay = compactionDelay
		registryCfg.Network = srv.Network
		registryCfg.Clock = srv.Clock
		registryCfg.Authorize = newAuthorizeFunc(authenticator)
		registryCfg.OfficerOf = newOfficerLookup(authenticator)
		registryCfg.CallHandlers = n.clusterCallHandlers
		registryCfg.AwaitedMirrors = awaitedMirrors
		n.clusterCert.applyTo(&registryCfg)
		reg, err := consensus.Open(registryCfg)
		if err != nil {
			return err
		}

		srv.SetRegistry(reg)
		return srv.Metrics.Register(reg.Collector())
	})

	registryFeature.Run = func(ctx context.Context) error { return srv.Registry.Run(ctx) }
	return registryFeature
}

func registryConfig(cfg *config.Config, keys feature.Keys, fedRef *federationRef, log *slog.Logger) consensus.Config {
	raftHeartbeat := time.Duration(cfg.Cluster.RaftHeartbeat)
	registryCfg := consensus.Config{
		Dir:              cfg.DataDir,
		NodeID:           cfg.Node,
		BindAddr:         cmp.Or(cfg.Cluster.Listen, cfg.LocalMember().Address),
		AdvertiseAddr:    cfg.LocalMember().Address,
		Bootstrap:        cfg.Cluster.Bootstrap,
		MaxFormatVersion: cfg.MaxFormatVersion,
		LocalProvince:    cfg.ProvinceCode(),
		Pin:              cfg.NationalPinDigest(),
		ClusterNonce:     cfg.ClusterID(),
		HeadKeys:         keys.Head,
		OperatorKey:      keys.Operator,
		StorageKeys:      keys.Storage,
		Federation:       fedRef,
		PeerClockOffset:  fedRef.peerClockOffset,
		PeerProgress:     fedRef.peerProgress,
		Logger:           log.With("part", "consensus"),
		HeartbeatTimeout: raftHeartbeat,
		ElectionTimeout:  raftHeartbeat,
		DiskTimeout:      time.Duration(cfg.Disk.FailureTimeout),
		ReserveBytes:     cfg.Disk.ReserveBytes(),
		CacheBytes:       int64(cfg.Disk.CacheMiB) << 20,
		AuditCPUShare:    cfg.Disk.AuditCPUShare,
		Autopilot: consensus.AutopilotConfig{
			Disabled:             cfg.Cluster.Autopilot.Off,
			LastContactThreshold: time.Duration(cfg.Cluster.Autopilot.LastContactThreshold),
			MaxTrailingLogs:      cfg.Cluster.Autopilot.MaxTrailingEntries,
			StabilizationTime:    time.Duration(cfg.Cluster.Autopilot.StabilizationTime),
		},
	}
	for _, m := range cfg.Cluster.Members {
		registryCfg.Members = append(
			registryCfg.Members,
			consensus.Member{ID: m.ID, Address: m.Address, JoinedLater: m.Joined},
		)
	}

	return registryCfg
}

// checkClusterCaller returns an error unless this node is serving and the caller is another member
// of the cluster. It runs on every call, because a removed node may still have an open connection.
func (n *Node) checkClusterCaller(callerID string) error {
	if !n.isServing.Load() {
		return errors.New("the node is still starting")
	}

	if !slices.Contains(n.server.Members.OtherMembers(), callerID) {
		return trust.Refuse(trust.UnknownMember, "%.100q is not a member of the cluster", callerID)
	}

	return nil
}

// newAuthorizeFunc returns a consensus.Config.Authorize that applies the same rules as the HTTP
// interface.
func newAuthorizeFunc(authenticator access.Authenticator) func(token, authority string) error {
	return func(token, authority string) error {
		principal, err := authenticator.Principal(token)
		switch {
		case err != nil:
			return err
		case authority == "" && !principal.IsOperator():
			return errors.New("the token does not belong to an operator")
		case authority == statuslog.CRLAuthority && principal.Authority != "":
			// The forwarding node has verified the CRL.
		case authority != principal.Authority:
			return errors.New("the token belongs to a different authority")
		}

		return nil
	}
}

// newOfficerLookup returns an implementation of consensus.Config.OfficerOf.
func newOfficerLookup(authenticator access.Authenticator) func(token string) state.Officer {
	return func(token string) state.Officer {
		principal, _ := authenticator.Principal(token) // Config.Authorize reports an unknown token
		return issuing.OfficerOf(principal)
	}
}
