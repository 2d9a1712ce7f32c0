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
	callProgressReport = "report" // the progress of the called node
	callHealth         = "health" // the leader's view of the members' health

	neverContacted = 365 * 24 * time.Hour // the LastContact of a node that has never had a leader
)

// A progressReport is a node's own account of its progress.
type progressReport struct {
	_                   struct{} `cbor:",toarray"`
	AppliedIndex        uint64
	LastIndex, LastTerm uint64        // of its Raft log
	LastContact         time.Duration // time since the last contact with the leader; 0 on the leader
}

// NodeHealth is the leader's view of a member's health.
type NodeHealth struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Healthy     bool
	StableSince time.Time
}

// Info describes a member as this node sees it.
type Info struct {
	ID, Address  string
	Voter        bool
	Leader       bool
	Reachable    bool
	AppliedIndex uint64      // 0 unless Reachable
	ReadOnly     bool        // autopilot does not promote it
	Health       *NodeHealth // nil if unknown
}

// A Monitor collects the progress and health of the members. It is safe for concurrent use.
type Monitor struct {
	cfg            replica.Config
	replica        *replica.Replica
	network        *Network
	memberRecords  RecordReader
	autopilotState atomic.Pointer[autopilot.State]

	formatVersionsByID atomic.Pointer[map[string]uint64] // see PollFormatVersions
}

// NewMonitor returns a Monitor and registers its calls.
func NewMonitor(cfg replica.Config, rep *replica.Replica, network *Network) *Monitor {
	m := &Monitor{
		cfg:           cfg,
		replica:       rep,
		network:       network,
		memberRecords: NewRecordReader(rep.StateSource(), cfg.Logger),
	}
	transport.Handle(
		rep.Endpoint().Handlers(),
		callProgressReport,
		func(context.Context, string, transport.Empty) (progressReport, error) {
			return m.localReport(), rep.Supervisor().CheckRunning()
		},
	)

	transport.Handle(
		rep.Endpoint().Handlers(),
		callHealth,
		func(context.Context, string, transport.Empty) ([]NodeHealth, error) { return m.autopilotHealth(), nil },
	)
	transport.Handle(
		rep.Endpoint().Handlers(),
		callVersion,
		func(context.Context, string, transport.Empty) (uint64, error) { return cfg.NewestClusterVersion(), nil },
	)
	transport.Handle(
		rep.Endpoint().Handlers(),
		callFreeSpace,
		func(context.Context, string, transport.Empty) (uint64, error) { return m.localFreeSpace(), nil },
	)
	transport.Handle(
		rep.Endpoint().Handlers(),
		callFormat,
		func(context.Context, string, transport.Empty) (uint64, error) { return m.localFormatVersion(), nil },
	)
	return m
}

func (m *Monitor) localReport() progressReport {
	raftNode := m.replica.Raft()
	report := progressReport{
		AppliedIndex: m.replica.StateSource().View().AppliedIndex,
		LastIndex:    raftNode.LastIndex(),
		LastContact:  neverContacted,
	}
	stats := raftNode.Stats()

	// Right after a snapshot is installed, the log has no entry that is newer than the snapshot.
	for _, name := range [...]string{"last_log_term", "last_snapshot_term"} {
		term, _ := strconv.ParseUint(stats[name], 10, 64)
		report.LastTerm = max(report.LastTerm, term)
	}

	if raftNode.State() == raft.Leader {
		report.LastContact = 0
	} else if lastContact := raftNode.LastContact(); !lastContact.IsZero() {
		report.LastContact = time.Since(lastContact)
	}

	return report
}

// fetchReports returns the reports of the given members that respond. ids may include this node.
func (m *Monitor) fetchReports(ctx context.Context, ids []string) map[string]progressReport {
	return transport.Poll(ctx, ids, func(ctx context.Context, id string) (progressReport, error) {
		if id == m.cfg.NodeID {
			return m.localReport(), nil
		}

		return transport.Invoke[progressReport](ctx, m.replica.Endpoint(), id, callProgressReport, transport.Empty{})
	})
}

// AutopilotState returns autopilot's latest state, or nil unless this node is the leader. The
// caller must not modify it.
func (m *Monitor) AutopilotState() *autopilot.State { return m.autopilotState.Load() }

func (m *Monitor) autopilotHealth() (nodes []NodeHealth) {
	if s := m.autopilotState.Load(); s != nil {
		for _, id := range slices.Sorted(maps.Keys(s.Servers)) {
			nodes = append(nodes, NodeHealth{
				ID:          string(id),
				Healthy:     s.Servers[id].Health.Healthy,
				StableSince: s.Servers[id].Health.StableSince,
			})
		}
	}

	return nodes
}

// fetchHealth returns the leader's view of the members, sorted by id, or nil if it is not
// available.
func (m *Monitor) fetchHealth(ctx context.Context) []NodeHealth {
	leaderID, _, isLeader := m.replica.Leader()
	if isLeader || leaderID == "" {
		return m.autopilotHealth()
	}

	ctx, cancel := context.WithTimeout(ctx, transport.PollTimeout)
	defer cancel()

	nodes, err := transport.Invoke[[]NodeHealth](ctx, m.replica.Endpoint(), leaderID, callHealth, transport.Empty{})
	if err != nil {
		m.cfg.Logger.Debug("asking the leader for the health of the nodes", "error", err)
	}

	return nodes
}

// Members polls the members in Raft's latest configuration and returns them sorted by id.
func (m *Monitor) Members(ctx context.Context) (members []Info) {
	leaderID, _, _ := m.replica.Leader()
	servers := m.replica.Servers()
	healthCh := make(chan []NodeHealth, 1)
	go func() { healthCh <- m.fetchHealth(ctx) }()
	reports := m.fetchReports(ctx, replica.ServerIDs(servers))
	health := <-healthCh
	registrations := m.memberRecords.Registrations()
	for _, server := range servers {
		id := string(server.ID)
		report, reachable := reports[id]
		info := Info{
			ID:           id,
			Address:      string(server.Address),
			Voter:        server.Suffrage == raft.Voter,
			Leader:       id == leaderID,
			Reachable:    reachable,
			AppliedIndex: report.AppliedIndex,
			ReadOnly:     registrations[id].IsReader,
		}
		if i := slices.IndexFunc(health, func(h NodeHealth) bool { return h.ID == id }); i >= 0 {
			info.Health = &health[i]
		}

		members = append(members, info)
	}

	slices.SortFunc(members, func(a, b Info) int { return strings.Compare(a.ID, b.ID) })
	return members
}

// UnhealthyMembers returns the members that the leader considers down or far behind, sorted by id.
// Without a leader it returns the members that appear to be down, with a zero StableSince.
func (m *Monitor) UnhealthyMembers(ctx context.Context) (nodes []NodeHealth) {
	if leaderID, _, _ := m.replica.Leader(); leaderID != "" {
		return slices.DeleteFunc(m.fetchHealth(ctx), func(h NodeHealth) bool { return h.Healthy })
	}

	for _, u := range m.network.UnreachableMembers() {
		if u.Remedy == RemedyNodesDown {
			nodes = append(nodes, NodeHealth{ID: u.ID})
		}
	}

	return nodes
}

// HasMember reports whether a node is in Raft's latest configuration.
func (m *Monitor) HasMember(id string) bool {
	return slices.Contains(replica.ServerIDs(m.replica.Servers()), id)
}

// OtherMembers returns the link to the other members and their ids. It omits nodes that have joined
// but never started.
func (m *Monitor) OtherMembers() (link transport.Link, ids []string) {
	for _, s := range m.replica.Servers() {
		id := string(s.ID)
		if id != m.cfg.NodeID &&
			(s.Suffrage == raft.Voter || !m.memberRecords.Registrations()[id].Incarnation.IsZero()) {
			ids = append(ids, id)
		}
	}

	return m.replica.Endpoint(), ids
}
