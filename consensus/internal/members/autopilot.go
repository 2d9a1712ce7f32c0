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
	pilot := autopilot.New(
		promoteOnlyRaft{m.replica.Raft(), func(id string) error { return m.autoPromote(ctx, id) }},
		&autopilotDelegate{
			cfg:         m.cfg,
			replica:     m.replica,
			monitor:     m.monitor,
			ctx:         ctx,
			lastReports: map[string]timedReport{},
		},
		autopilot.WithPromoter(
			&promoter{isDisabled: m.cfg.Autopilot.Disabled, registrations: m.memberRecords.Registrations},
		),
		autopilot.WithReconcileInterval(min(autopilot.DefaultReconcileInterval, m.cfg.Autopilot.StabilizationTime)),
		autopilot.WithLogger(transport.NewRaftLogger(m.cfg.Logger)),
	)
	pilot.Start(ctx)
	<-ctx.Done()
	<-pilot.Stop()
	m.monitor.autopilotState.Store(nil)
}

// IsElectable reports whether a voter could win an election now; see Network.isElectable.
func (m *Manager) IsElectable(ctx context.Context, id string) bool {
	return m.monitor.network.isElectable(ctx, id)
}

// autopilotDelegate implements autopilot.ApplicationIntegration for one period of leadership.
type autopilotDelegate struct {
	cfg     replica.Config
	replica *replica.Replica
	monitor *Monitor
	ctx     context.Context // done when leadership ends

	mu          sync.Mutex
	lastReports map[string]timedReport // by member id
}

type timedReport struct {
	progressReport
	receivedAt time.Time
}

// AutopilotConfig returns the thresholds. Dead servers are never cleaned up.
func (d *autopilotDelegate) AutopilotConfig() *autopilot.Config {
	c := d.cfg.Autopilot
	return &autopilot.Config{
		LastContactThreshold:    c.LastContactThreshold,
		MaxTrailingLogs:         c.MaxTrailingLogs,
		ServerStabilizationTime: c.StabilizationTime,
	}
}

// NotifyState dates and logs changes of health, and stores s. A new member is logged only if it is
// unhealthy.
func (d *autopilotDelegate) NotifyState(s *autopilot.State) {
	old := d.monitor.autopilotState.Load()
	for id, server := range s.Servers {
		wasHealthy := old == nil || old.Servers[id] == nil || old.Servers[id].Health.Healthy
		if wasHealthy == server.Health.Healthy {
			continue
		}

		// raft-autopilot v0.3.0 sets StableSince only when it first sees a server. It calls this
		// method before anybody else can read s, and copies the time into its later states.
		server.Health.StableSince = time.Now()
		d.cfg.Logger.Warn("the health of a node changed", "member", string(id), "healthy", server.Health.Healthy,
			"last_contact", server.Stats.LastContact, "last_index", server.Stats.LastIndex)
	}

	d.monitor.autopilotState.Store(s)
}

// FetchServerStats polls the members. For an unreachable member it ages the last report, which
// autopilot would otherwise keep unchanged.
func (d *autopilotDelegate) FetchServerStats(
	ctx context.Context,
	servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.ctx, cancel)()

	reports := d.monitor.fetchReports(ctx, replica.ServerIDs(d.replica.Servers()))
	d.mu.Lock()
	defer d.mu.Unlock()

	for id, r := range reports {
		d.lastReports[id] = timedReport{r, time.Now()}
	}

	stats := map[raft.ServerID]*autopilot.ServerStats{}
	for id := range servers {
		stats[id] = &autopilot.ServerStats{LastContact: neverContacted}
		if r, ok := d.lastReports[string(id)]; ok {
			stats[id] = &autopilot.ServerStats{
				LastContact: r.LastContact + time.Since(r.receivedAt),
				LastTerm:    r.LastTerm,
				LastIndex:   r.LastIndex,
			}
		}
	}

	return stats
}

// KnownServers returns Raft's members. All are marked alive, because their reports decide their health.
func (d *autopilotDelegate) KnownServers() map[raft.ServerID]*autopilot.Server {
	servers := map[raft.ServerID]*autopilot.Server{}
	for _, s := range d.replica.Servers() {
		servers[s.ID] = &autopilot.Server{
			ID:         s.ID,
			Name:       string(s.ID),
			Address:    s.Address,
			NodeStatus: autopilot.NodeAlive,
			IsLeader:   string(s.ID) == d.cfg.NodeID,
		}
	}

	return servers
}

// RemoveFailedServer does nothing.
func (d *autopilotDelegate) RemoveFailedServer(*autopilot.Server) {}

type promoter struct {
	autopilot.StablePromoter
	isDisabled    bool
	registrations func() map[string]state.Registration
}

// CalculatePromotionsAndDemotions selects at most one stable non-voter that is not read-only. It
// never demotes.
func (p *promoter) CalculatePromotionsAndDemotions(c *autopilot.Config, s *autopilot.State) autopilot.RaftChanges {
	for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
		isStable := s.Servers[id].Health.IsStable(time.Now(), c.ServerStabilizationTime)
		if !p.isDisabled && isStable && s.Servers[id].State == autopilot.RaftNonVoter &&
			!p.registrations()[string(id)].IsReader {
			return autopilot.RaftChanges{Promotions: []raft.ServerID{id}}
		}
	}

	return autopilot.RaftChanges{}
}

// promoteOnlyRaft lets autopilot read Raft's state and promote, and rejects its other changes.
type promoteOnlyRaft struct {
	autopilot.Raft
	promote func(id string) error
}

var errPromoteOnly = errors.New("autopilot may only promote nodes")

// AddVoter promotes a node.
func (p promoteOnlyRaft) AddVoter(id raft.ServerID, _ raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return completedFuture{p.promote(string(id))}
}

// AddNonvoter fails.
func (promoteOnlyRaft) AddNonvoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture {
	return completedFuture{errPromoteOnly}
}

// DemoteVoter fails.
func (promoteOnlyRaft) DemoteVoter(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return completedFuture{errPromoteOnly}
}

// RemoveServer fails.
func (promoteOnlyRaft) RemoveServer(raft.ServerID, uint64, time.Duration) raft.IndexFuture {
	return completedFuture{errPromoteOnly}
}

// LeadershipTransferToServer fails.
func (promoteOnlyRaft) LeadershipTransferToServer(raft.ServerID, raft.ServerAddress) raft.Future {
	return completedFuture{errPromoteOnly}
}

// completedFuture is a future whose result is known.
type completedFuture struct{ err error }

// Error implements raft.Future.
func (c completedFuture) Error() error { return c.err }

// Index implements raft.IndexFuture.
func (completedFuture) Index() uint64 { return 0 }
