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
// Metrics and TLCP from the host, and at a node also Members and Health.
func (h *Handler) Feature(cfg Config) feature.Feature {
	var host *feature.Host
	return feature.Feature{
		Open: func(opened *feature.Host) error {
			host = opened
			h.keys = keyIDs(&opened.Keys)
			cfg.Metrics = promhttp.HandlerFor(host.Metrics, promhttp.HandlerOpts{})
			cfg.TLCP = host.APITLCPConfig()
			if r := host.Registry; r != nil {
				cfg.Members = membership{r.Cluster(), cfg.Records}
				cfg.Health = r
			}

			return host.Metrics.Register(expiry.NewCollector(cfg.Deadlines))
		},
		Routes: func(s *route.Shared) []route.Route {
			h.Shared = s
			h.cfg = cfg
			return h.Routes()
		},
		Calls: []feature.Call{feature.NewCall(callClaims, h.serveClaims)},
		Run: func(ctx context.Context) error {
			watch := func(ctx context.Context) error { return expiry.Watch(ctx, cfg.Deadlines, host.Now, host.Log) }
			if host.Registry == nil { // a mirror publishes nothing
				return watch(ctx)
			}

			// Not in Open: the gauge and the call need the routes and the other features.
			h.running.Store(true)
			if err := host.Metrics.Register(h.standingGauge()); err != nil {
				return err
			}

			follow := func(ctx context.Context) error { return h.followClaims(ctx, host.Members) }
			return feature.RunAll(ctx, watch, follow)
		},
	}
}

// keyIDs returns api.NodeState.Keys.
func keyIDs(keys *feature.Keys) (ids []trust.Digest) {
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

// Records are the records of use; see records.Manager.
type Records interface {
	HandOver(ctx context.Context, id string, lose bool, remove func() error) error
	Backup(ctx context.Context) *backup.Records
}

// membership implements Members.
type membership struct {
	*consensus.Cluster
	records Records // nil if records are off
}

// Nodes returns the members of the cluster.
func (m membership) Nodes(ctx context.Context) ([]api.ClusterNode, error) {
	nodes := []api.ClusterNode{}
	for _, s := range m.Members(ctx) {
		n := api.ClusterNode{
			ID:        s.ID,
			Address:   s.Address,
			Voter:     s.Voter,
			Leader:    s.Leader,
			Reachable: s.Reachable,
			Applied:   s.AppliedIndex,
			ReadOnly:  s.ReadOnly,
			Health:    api.NodeHealthUnknown,
		}
		if s.Health != nil {
			n.Health = api.NodeUnhealthy
			n.HealthSince = trust.TimeOf(s.Health.StableSince)
			if s.Health.Healthy {
				n.Health = api.NodeHealthy
			}
		}

		nodes = append(nodes, n)
	}

	return nodes, nil
}

// Remove removes a member after it has handed over its records of use. Only with loseRecords may it
// keep some.
func (m membership) Remove(ctx context.Context, id string, force, loseRecords bool) error {
	if m.records == nil {
		return m.Cluster.Remove(ctx, id, force)
	}

	return m.records.HandOver(ctx, id, loseRecords, func() error {
		// the handover may have used up the time
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), route.ProposeTimeout)
		defer cancel()
		return m.Cluster.Remove(ctx, id, force)
	})
}
