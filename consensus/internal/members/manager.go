package members

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strconv"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
)

// maxServers bounds the members of a cluster, including non-voters.
const maxServers = 32

// nodeID matches ids that are safe in a file name, a host name and a URI.
var nodeID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// A Manager executes membership changes on the leader, one at a time. It is safe for concurrent use.
type Manager struct {
	cfg      replica.Config
	core     *replica.Replica
	records  Records
	proposer *leader.Proposer
	monitor  *Monitor
	changing *semaphore.Weighted
}

// NewManager returns the Manager of a replica.
func NewManager(cfg replica.Config, core *replica.Replica, p *leader.Proposer, m *Monitor) *Manager {
	return &Manager{cfg, core, NewRecords(core.Source(), cfg.Logger), p, m, semaphore.NewWeighted(1)}
}

// Join checks the join token and adds a non-voter.
func (m *Manager) Join(ctx context.Context, q Join) error {
	if err := m.checkJoin(ctx, q); err != nil {
		return err
	}

	return m.change(ctx, func() error { return m.join(ctx, q.Token, q.Member) })
}

// Promote makes a node a voter.
func (m *Manager) Promote(ctx context.Context, q Promote) error {
	return m.change(ctx, func() error { return m.promote(ctx, q.ID, q.Force) })
}

// Demote makes a node a non-voter.
func (m *Manager) Demote(ctx context.Context, q Demote) error {
	return m.change(ctx, func() error { return m.demote(ctx, q.ID, q.Force) })
}

// Remove removes a node and retires its id.
func (m *Manager) Remove(ctx context.Context, q Remove) error {
	return m.change(ctx, func() error { return m.remove(ctx, q.ID, q.Force) })
}

// Transfer transfers leadership.
func (m *Manager) Transfer(ctx context.Context, q Transfer) error {
	return m.change(ctx, func() error { return m.core.Transfer(ctx, q.ID) })
}

// Move changes a node's address.
func (m *Manager) Move(ctx context.Context, q Move) error {
	return m.change(ctx, func() error { return m.move(ctx, q.ID, q.Address) })
}

// Finalize raises the cluster version to the newest that all members support.
func (m *Manager) Finalize(ctx context.Context, _ Finalize) error {
	return m.change(ctx, func() error { return m.finalize(ctx) })
}

// AcknowledgeLoss records that a person has read the report of a recovery.
func (m *Manager) AcknowledgeLoss(ctx context.Context, q state.AcknowledgeLoss) error {
	q.Now = m.cfg.Now()
	return m.commit(ctx, &q)
}

// GiveUp lets the current recovery finish without a province.
func (m *Manager) GiveUp(ctx context.Context, q GiveUp) error {
	return m.change(ctx, func() error { return m.commit(ctx, &state.GiveUp{Province: q.Province}) })
}

// AddToken stores the digest of a join token.
func (m *Manager) AddToken(ctx context.Context, q AddToken) error {
	return m.change(ctx, func() error {
		now := m.cfg.Now()
		if q.Expires <= now || q.Expires > now.Add(MaxTokenLifetime) {
			return trust.Refuse(trust.Malformed, "the join token expires at %s, want at most %s from now",
				q.Expires, MaxTokenLifetime)
		}

		return m.commit(ctx, &state.AddToken{Now: now, Token: q.Token, Expires: q.Expires})
	})
}

// Register records the data directory of a member. It does not wait for other changes.
func (m *Manager) Register(ctx context.Context, q Register) error {
	return m.commit(ctx, &state.Register{Now: m.cfg.Now(), ID: q.ID, Incarnation: q.Incarnation})
}

// change calls f when no other change is in progress and a majority has confirmed that this node leads.
func (m *Manager) change(ctx context.Context, f func() error) error {
	if err := m.changing.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("%w: another membership change is in progress: %v", state.ErrBusy, err)
	}

	defer m.changing.Release(1)

	if err := m.core.VerifyLeader(ctx); err != nil {
		return err
	}

	return f()
}

func (m *Manager) commit(ctx context.Context, command any) error {
	_, err := m.proposer.Commit(ctx, command)
	return err
}

// checkJoin rejects an unknown join token before the request takes the lock or writes anything,
// because anybody can send one. The state machine decides whether a known token is still valid.
func (m *Manager) checkJoin(ctx context.Context, q Join) error {
	if !nodeID.MatchString(q.Member.ID) {
		return trust.Refuse(trust.Malformed, "the id: want up to 64 letters, digits, dots, dashes")
	}

	if err := m.checkAddress(q.Member.Address); err != nil {
		return err
	}

	err := m.core.VerifyLeader(ctx)
	if err == nil && !m.proposer.Ready() { // the previous leader may have issued the token
		err = m.core.Barrier(ctx)
	}

	if err != nil {
		return err
	}

	tx := m.core.Source().ReadTx()
	defer tx.Close()

	v, err := tx.Database()
	if err != nil {
		return err
	}

	raw, err := v.Load(store.TokenKey(q.Token))
	if err == nil && raw == nil {
		err = trust.Refuse(trust.BadToken, "this cluster issued no such join token")
	}

	return err
}

func (m *Manager) checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	n, bad := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil || host == "" || bad != nil || n == 0 || len(address) > 255:
		return trust.Refuse(trust.Malformed, "the Raft address: want host:port with a fixed port")
	case m.cfg.TLS == nil && m.cfg.TLCP == nil && m.cfg.Transport == nil && !transport.Loopback(address):
		return trust.Refuse(trust.Malformed, "a cluster without TLS cannot have a node on another machine; %s",
			replica.RemedyNoTLS)
	}

	return nil
}

func (m *Manager) join(ctx context.Context, token trust.Digest, n NewMember) error {
	record := state.Member{ID: n.ID, Address: n.Address}
	repeated := m.records.Members()[n.ID] == record // the state machine checks that the token is the same
	s := raft.Server{ID: raft.ServerID(n.ID), Address: raft.ServerAddress(n.Address), Suffrage: raft.Nonvoter}
	servers := m.core.Servers()
	for _, other := range servers {
		if (other.ID == s.ID || other.Address == s.Address) && !repeated {
			return trust.Refuse(
				trust.MemberExists,
				"the id or the address belongs to %s at %s; a node that lost its data must join under a new id",
				other.ID, other.Address,
			)
		}
	}

	if len(servers) >= maxServers {
		return trust.Refuse(trust.MemberExists, "the cluster has %d nodes, the limit is %d", len(servers), maxServers)
	}

	err := m.commit(ctx, &state.Enroll{Now: m.cfg.Now(), Token: token, Member: record, Reader: n.ReadOnly})
	if err != nil {
		return err
	}

	return m.core.SetServer(ctx, s)
}

func (m *Manager) move(ctx context.Context, id, address string) error {
	s, err := m.core.Server(id)
	if err != nil {
		return err
	}

	if err := m.checkAddress(address); err != nil {
		return err
	}

	s.Address = raft.ServerAddress(address)
	for _, other := range m.core.Servers() {
		if other.ID != s.ID && other.Address == s.Address {
			return trust.Refuse(trust.MemberExists, "%s is the address of %s", address, other.ID)
		}
	}

	if err := m.commit(ctx, &state.Relocate{Now: m.cfg.Now(), ID: id, Address: address}); err != nil {
		return err
	}

	return m.core.SetServer(ctx, s)
}

func (m *Manager) promote(ctx context.Context, id string, force bool) error {
	s, err := m.core.Server(id)
	if err != nil || s.Suffrage == raft.Voter {
		return err
	}

	if !force {
		here := m.core.Source().View().AppliedIndex
		there, reachable := m.monitor.reports(ctx, []string{id})[id]
		if !reachable {
			return trust.Refuse(trust.Behind, "%s does not respond: is it running?", id)
		}

		if there.Applied+replica.MaxLag < here {
			return trust.Refuse(trust.Behind, "%s has applied %d of %d entries; try again later",
				id, there.Applied, here)
		}
	}

	if err := m.setReadOnly(ctx, id, false); err != nil {
		return err
	}

	s.Suffrage = raft.Voter
	return m.core.SetServer(ctx, s)
}

// autoPromote promotes a node for autopilot, unless an operator has marked it read-only meanwhile.
func (m *Manager) autoPromote(ctx context.Context, id string) error {
	if err := m.changing.Acquire(ctx, 1); err != nil {
		return err
	}

	defer m.changing.Release(1)

	if m.records.Registrations()[id].Reader {
		return fmt.Errorf("%s is read-only", id)
	}

	m.cfg.Logger.Info("promoting a node that has caught up", "member", id)
	return m.promote(ctx, id, true)
}

func (m *Manager) demote(ctx context.Context, id string, force bool) error {
	s, err := m.core.Server(id)
	if err != nil || s.Suffrage != raft.Voter {
		return err
	}

	if err := m.releaseVoter(ctx, id, force); err != nil {
		return err
	}

	if err := m.setReadOnly(ctx, id, true); err != nil {
		return err
	}

	return m.core.Await(ctx, func(r *raft.Raft) raft.Future { return r.DemoteVoter(s.ID, 0, m.cfg.Timeout()) })
}

func (m *Manager) setReadOnly(ctx context.Context, id string, readOnly bool) error {
	if m.records.Registrations()[id].Reader == readOnly {
		return nil
	}

	return m.commit(ctx, &state.SetReader{Now: m.cfg.Now(), ID: id, Reader: readOnly})
}

func (m *Manager) remove(ctx context.Context, id string, force bool) error {
	configured := m.cfg.Address(id) // a founding member has no record yet
	s, err := m.core.Server(id)
	if err != nil {
		// If a leader failed between the two steps of a removal, the second one is still to be done.
		if record, recorded := m.records.Members()[id]; record.Removed || (!recorded && configured == "") {
			return err
		}
	} else {
		if s.Suffrage == raft.Voter {
			if err := m.releaseVoter(ctx, id, force); err != nil {
				return err
			}
		}

		err := m.core.Await(ctx, func(r *raft.Raft) raft.Future { return r.RemoveServer(s.ID, 0, m.cfg.Timeout()) })
		if err != nil {
			return err
		}
	}

	return m.commit(ctx, &state.Retire{Now: m.cfg.Now(), ID: id, Address: configured})
}

// releaseVoter returns nil if the cluster can do without the vote of id. If id is this node, it
// transfers leadership and returns state.ErrNoLeader, so that the request is retried on the next
// leader.
func (m *Manager) releaseVoter(ctx context.Context, id string, force bool) error {
	rest := replica.Without(m.core.Voters(), id)
	reachable := len(m.monitor.reports(ctx, rest))
	want := replica.Majority(rest)
	switch {
	case len(rest) == 0:
		return trust.Refuse(trust.NoQuorum, "%s is the last voter", id)
	case reachable < want && !force:
		return trust.Refuse(trust.NoQuorum, "without %s, %d of %d voters respond, want %d",
			id, reachable, len(rest), want)
	case id == m.cfg.NodeID:
		if err := m.core.Transfer(ctx, ""); err != nil {
			return err
		}

		return fmt.Errorf("%w: leadership has just been transferred", state.ErrNoLeader)
	}

	return nil
}
