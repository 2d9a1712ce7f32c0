package members

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// RunAutopilot tracks the members' health and promotes stable ones until ctx is done. It runs on
// the leader.
func (m *Manager) RunAutopilot(ctx context.Context) {
	a := autopilot.New(
		promoteOnly{m.core.Raft(), func(id string) error { return m.autoPromote(ctx, id) }},
		&delegate{cfg: m.cfg, core: m.core, monitor: m.monitor, ctx: ctx, last: map[string]timedReport{}},
		autopilot.WithPromoter(&promoter{off: m.cfg.Autopilot.Off, registrations: m.records.Registrations}),
		autopilot.WithReconcileInterval(min(autopilot.DefaultReconcileInterval, m.cfg.Autopilot.Stabilization)),
		autopilot.WithLogger(transport.Logger(m.cfg.Logger)),
	)
	a.Start(ctx)
	<-ctx.Done()
	<-a.Stop()
	m.monitor.state.Store(nil)
}

// Electable reports whether a voter could win an election now; see Peers.electable.
func (m *Manager) Electable(ctx context.Context, id string) bool {
	return m.monitor.peers.electable(ctx, id)
}

// delegate implements autopilot.ApplicationIntegration for one period of leadership.
type delegate struct {
	cfg     replica.Config
	core    *replica.Replica
	monitor *Monitor
	ctx     context.Context // done when leadership ends

	mu   sync.Mutex
	last map[string]timedReport // by member
}

type timedReport struct {
	report
	at time.Time
}

// AutopilotConfig returns the thresholds. Dead servers are never cleaned up.
func (d *delegate) AutopilotConfig() *autopilot.Config {
	c := d.cfg.Autopilot
	return &autopilot.Config{
		LastContactThreshold:    c.LastContact,
		MaxTrailingLogs:         c.MaxTrailing,
		ServerStabilizationTime: c.Stabilization,
	}
}

// NotifyState stores s and logs changes of health. A new member is logged only if it is unhealthy.
func (d *delegate) NotifyState(s *autopilot.State) {
	old := d.monitor.state.Swap(s)
	for id, now := range s.Servers {
		wasHealthy := old == nil || old.Servers[id] == nil || old.Servers[id].Health.Healthy
		if wasHealthy != now.Health.Healthy {
			d.cfg.Logger.Warn("the health of a node changed", "member", string(id), "healthy", now.Health.Healthy,
				"last_contact", now.Stats.LastContact, "last_index", now.Stats.LastIndex)
		}
	}
}

// FetchServerStats polls the members. For an unreachable one it ages the last report, which
// autopilot would otherwise keep unchanged.
func (d *delegate) FetchServerStats(
	ctx context.Context,
	servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()

	reports := d.monitor.reports(ctx, replica.IDs(d.core.Servers()))
	d.mu.Lock()
	defer d.mu.Unlock()

	for id, r := range reports {
		d.last[id] = timedReport{r, time.Now()}
	}

	stats := map[raft.ServerID]*autopilot.ServerStats{}
	for id := range servers {
		stats[id] = &autopilot.ServerStats{LastContact: never}
		if r, ok := d.last[string(id)]; ok {
			stats[id] = &autopilot.ServerStats{
				LastContact: r.Contact + time.Since(r.at),
				LastTerm:    r.LastTerm,
				LastIndex:   r.LastIndex,
			}
		}
	}

	return stats
}

// KnownServers returns Raft's members. All are marked alive, because their reports decide their health.
func (d *delegate) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := map[raft.ServerID]*autopilot.Server{}
	for _, s := range d.core.Servers() {
		known[s.ID] = &autopilot.Server{
			ID:         s.ID,
			Name:       string(s.ID),
			Address:    s.Address,
			NodeStatus: autopilot.NodeAlive,
			IsLeader:   string(s.ID) == d.cfg.NodeID,
		}
	}

	return known
}

// RemoveFailedServer does nothing.
func (d *delegate) RemoveFailedServer(*autopilot.Server) {}

type promoter struct {
	autopilot.StablePromoter
	off           bool
	registrations func() map[string]state.Registration
}

// CalculatePromotionsAndDemotions selects at most one stable non-voter that is not read-only. It
// never demotes.
func (p *promoter) CalculatePromotionsAndDemotions(c *autopilot.Config, s *autopilot.State) autopilot.RaftChanges {
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		stable := s.Servers[id].Health.IsStable(time.Now(), c.ServerStabilizationTime)
		if !p.off && stable && s.Servers[id].State == autopilot.RaftNonVoter && !p.registrations()[string(id)].Reader {
			return autopilot.RaftChanges{Promotions: []raft.ServerID{id}}
		}
	}

	return autopilot.RaftChanges{}
}

// promoteOnly lets autopilot read Raft's state and promote, and rejects its other changes.
type promoteOnly struct {
	autopilot.Raft
	promote func(id string) error
}

var errOnlyPromotes = errors.New("autopilot may only promote")

// AddVoter promotes a node.
func (p promoteOnly) AddVoter(id raft.ServerID, _ raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return completed{p.promote(string(id))}
}

// AddNonvoter fails.
func (promoteOnly) AddNonvoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture {
	return completed{errOnlyPromotes}
}

// DemoteVoter fails.
func (promoteOnly) DemoteVoter(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return completed{errOnlyPromotes}
}

// RemoveServer fails.
func (promoteOnly) RemoveServer(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return completed{errOnlyPromotes}
}

// LeadershipTransferToServer fails.
func (promoteOnly) LeadershipTransferToServer(raft.ServerID, raft.ServerAddress) raft.Future {
	return completed{errOnlyPromotes}
}

// completed is a future whose result is known.
type completed struct{ err error }

// Error implements raft.Future.
func (c completed) Error() error { return c.err }

// Index implements raft.IndexFuture.
func (completed) Index() uint64 { return 0 }
