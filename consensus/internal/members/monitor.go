package members

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/transport"
)

const (
	callReport = "report" // the progress of the called node
	callHealth = "health" // the leader's view of the members' health

	never = 365 * 24 * time.Hour // the Contact of a node that has had no leader
)

// A report is a node's own account of its progress.
type report struct {
	_                   struct{} `cbor:",toarray"`
	Applied             uint64
	LastIndex, LastTerm uint64        // of its Raft log
	Contact             time.Duration // since the last contact with the leader; 0 on the leader
}

// NodeHealth is the leader's view of a member's health.
type NodeHealth struct {
	_       struct{} `cbor:",toarray"`
	ID      string
	Healthy bool
	Since   time.Time
}

// Info describes a member as this node sees it.
type Info struct {
	ID, Address string
	Voter       bool
	Leader      bool
	Reachable   bool
	Applied     uint64      // 0 unless Reachable
	ReadOnly    bool        // autopilot does not promote it
	Health      *NodeHealth // nil: unknown
}

// A Monitor collects the progress and health of the members. It is safe for concurrent use.
type Monitor struct {
	cfg     replica.Config
	core    *replica.Replica
	peers   *Peers
	records Records
	state   atomic.Pointer[autopilot.State]
}

// NewMonitor returns a Monitor and registers its calls.
func NewMonitor(cfg replica.Config, core *replica.Replica, p *Peers) *Monitor {
	m := &Monitor{cfg: cfg, core: core, peers: p, records: NewRecords(core.Source(), cfg.Logger)}
	transport.Handle(
		core.Calls().Table(),
		callReport,
		func(context.Context, string, transport.Nothing) (report, error) {
			return m.ownReport(), core.Supervisor().Usable()
		},
	)

	transport.Handle(
		core.Calls().Table(),
		callHealth,
		func(context.Context, string, transport.Nothing) ([]NodeHealth, error) { return m.ownHealth(), nil },
	)
	transport.Handle(
		core.Calls().Table(),
		callVersion,
		func(context.Context, string, transport.Nothing) (uint64, error) { return cfg.NewestVersion(), nil },
	)
	return m
}

func (m *Monitor) ownReport() report {
	node := m.core.Raft()
	r := report{Applied: m.core.Source().View().AppliedIndex, LastIndex: node.LastIndex(), Contact: never}
	stats := node.Stats()

	// after a snapshot is installed, the log has no newer entry
	for _, name := range [...]string{"last_log_term", "last_snapshot_term"} {
		term, _ := strconv.ParseUint(stats[name], 10, 64)
		r.LastTerm = max(r.LastTerm, term)
	}

	if node.State() == raft.Leader {
		r.Contact = 0
	} else if last := node.LastContact(); !last.IsZero() {
		r.Contact = time.Since(last)
	}

	return r
}

// reports returns the reports of the given members that respond. ids may include this node.
func (m *Monitor) reports(ctx context.Context, ids []string) map[string]report {
	return transport.Poll(ctx, ids, func(ctx context.Context, id string) (report, error) {
		if id == m.cfg.NodeID {
			return m.ownReport(), nil
		}

		return transport.Ask[report](ctx, m.core.Calls(), id, callReport, transport.Nothing{})
	})
}

// AutopilotState returns autopilot's latest state, or nil unless this node is the leader. The
// caller must not modify it.
func (m *Monitor) AutopilotState() *autopilot.State { return m.state.Load() }

func (m *Monitor) ownHealth() (all []NodeHealth) {
	if s := m.state.Load(); s != nil {
		for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
			all = append(all, NodeHealth{
				ID:      string(id),
				Healthy: s.Servers[id].Health.Healthy,
				Since:   s.Servers[id].Health.StableSince,
			})
		}
	}

	return all
}

// health returns the leader's view of the members, sorted by id, or nil if it is not available.
func (m *Monitor) health(ctx context.Context) []NodeHealth {
	leader, _, self := m.core.Leader()
	if self || leader == "" {
		return m.ownHealth()
	}

	ctx, cancel := context.WithTimeout(ctx, transport.PollTimeout)
	defer cancel()

	all, err := transport.Ask[[]NodeHealth](ctx, m.core.Calls(), leader, callHealth, transport.Nothing{})
	if err != nil {
		m.cfg.Logger.Debug("asking the leader for the health of the nodes", "error", err)
	}

	return all
}

// Members polls the members in Raft's latest configuration and returns them sorted by id.
func (m *Monitor) Members(ctx context.Context) (all []Info) {
	leader, _, _ := m.core.Leader()
	servers := m.core.Servers()
	pending := make(chan []NodeHealth, 1)
	go func() { pending <- m.health(ctx) }()
	reports := m.reports(ctx, replica.IDs(servers))
	health := <-pending
	registrations := m.records.Registrations()
	for _, s := range servers {
		id := string(s.ID)
		r, reachable := reports[id]
		info := Info{
			ID:        id,
			Address:   string(s.Address),
			Voter:     s.Suffrage == raft.Voter,
			Leader:    id == leader,
			Reachable: reachable,
			Applied:   r.Applied,
			ReadOnly:  registrations[id].Reader,
		}
		if i := slices.IndexFunc(health, func(h NodeHealth) bool { return h.ID == id }); i >= 0 {
			info.Health = &health[i]
		}

		all = append(all, info)
	}

	slices.SortFunc(all, func(a, b Info) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// Missing returns the members that the leader considers down or far behind, sorted by id. Without a
// leader it returns the members that appear not to run, with a zero Since.
func (m *Monitor) Missing(ctx context.Context) (missing []NodeHealth) {
	if leader, _, _ := m.core.Leader(); leader != "" {
		return slices.DeleteFunc(m.health(ctx), func(h NodeHealth) bool { return h.Healthy })
	}

	for _, u := range m.peers.Unreached() {
		if u.Remedy == RemedyDown {
			missing = append(missing, NodeHealth{ID: u.ID})
		}
	}

	return missing
}

// Has reports whether a node is in Raft's latest configuration.
func (m *Monitor) Has(id string) bool { return slices.Contains(replica.IDs(m.core.Servers()), id) }

// Others returns the link to the other members and their ids. It omits nodes that have joined but
// never started.
func (m *Monitor) Others() (link transport.Link, ids []string) {
	for _, s := range m.core.Servers() {
		id := string(s.ID)
		if id != m.cfg.NodeID && (s.Suffrage == raft.Voter || !m.records.Registrations()[id].Incarnation.IsZero()) {
			ids = append(ids, id)
		}
	}

	return m.core.Calls(), ids
}
