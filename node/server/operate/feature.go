package operate

import (
	"context"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// Feature serves the routes of h, and warns of cfg.Deadlines in the log and the metrics. It takes
// Metrics and TLCP from the host, and on a node also Membership and Health.
func (h *Handler) Feature(cfg Config) feature.Feature {
	var host *feature.Host
	return feature.Feature{
		Open: func(openedHost *feature.Host) error {
			host = openedHost
			h.keyIDs = collectKeyIDs(&openedHost.Keys)
			h.bundle = host.Config.SourceFile.Bundle
			cfg.Metrics = promhttp.HandlerFor(host.Metrics, promhttp.HandlerOpts{})
			cfg.TLCP = host.APITLCPConfig()
			if r := host.Registry; r != nil {
				cfg.Membership = clusterMembership{r.Cluster(), cfg.UsageRecords}
				cfg.Health = r
			}

			return host.Metrics.Register(expiry.NewCollector(cfg.Deadlines))
		},
		Routes: func(s *route.Shared) []route.Route {
			h.Shared = s
			h.cfg = cfg
			return h.Routes()
		},
		Calls: []feature.CallHandler{feature.NewCallHandler(callPeerClaims, h.handlePeerClaims)},
		Run: func(ctx context.Context) error {
			watchDeadlines := func(ctx context.Context) error {
				return expiry.Watch(ctx, cfg.Deadlines, host.Now, host.Log)
			}

			if host.Registry == nil { // a mirror publishes nothing
				return watchDeadlines(ctx)
			}

			// This is not done in Open, because the gauge and the peer-claims call need the routes
			// and the other features.
			h.isRunning.Store(true)
			if err := host.Metrics.Register(h.newStandingGauge()); err != nil {
				return err
			}

			pollPeerClaims := func(ctx context.Context) error { return h.pollPeerClaims(ctx, host.Members) }
			return feature.RunAll(ctx, watchDeadlines, pollPeerClaims)
		},
	}
}

// collectKeyIDs returns api.NodeState.Keys.
func collectKeyIDs(keys *feature.Keys) (ids []trust.Digest) {
	if keys.Operator != nil {
		ids = append(ids, trust.Digest(keys.Operator.Public().ID()))
	}

	for _, key := range keys.Encryption {
		ids = append(ids, trust.Digest(key.Public().ID()))
	}

	for _, key := range keys.Subject {
		ids = append(ids, key.Digest())
	}

	return ids
}

// UsageRecords gives access to the usage records; see records.Manager.
type UsageRecords interface {
	HandOver(ctx context.Context, id string, loseRecords bool, remove func() error) error
	Backup(ctx context.Context) *backup.UsageRecords
}

// clusterMembership implements Membership.
type clusterMembership struct {
	*consensus.Cluster
	usageRecords UsageRecords // nil if usage records are disabled
}

// Nodes returns the members of the cluster.
func (m clusterMembership) Nodes(ctx context.Context) ([]api.ClusterNode, error) {
	nodes := []api.ClusterNode{}
	for _, member := range m.Members(ctx) {
		node := api.ClusterNode{
			ID:        member.ID,
			Address:   member.Address,
			Voter:     member.Voter,
			Leader:    member.Leader,
			Reachable: member.Reachable,
			Applied:   member.AppliedIndex,
			ReadOnly:  member.ReadOnly,
			Health:    api.NodeHealthUnknown,
		}
		if member.Health != nil {
			node.Health = api.NodeUnhealthy
			node.HealthSince = trust.TimeOf(member.Health.StableSince)
			if member.Health.Healthy {
				node.Health = api.NodeHealthy
			}
		}

		nodes = append(nodes, node)
	}

	return nodes, nil
}

// Remove removes a member after it has handed over its usage records. The handover may be
// incomplete only if loseRecords is set.
func (m clusterMembership) Remove(ctx context.Context, id string, force, loseRecords bool) error {
	if m.usageRecords == nil {
		return m.Cluster.Remove(ctx, id, force)
	}

	return m.usageRecords.HandOver(ctx, id, loseRecords, func() error {
		// Start a new timeout, because the handover may have used up the original one.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), route.ProposeTimeout)
		defer cancel()
		return m.Cluster.Remove(ctx, id, force)
	})
}
