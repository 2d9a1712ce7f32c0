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

// nodeIDPattern matches ids that are safe in a file name, a host name and a URI.
var nodeIDPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// A Manager executes membership changes on the leader, one at a time. It is safe for concurrent use.
type Manager struct {
	cfg           replica.Config
	replica       *replica.Replica
	memberRecords RecordReader
	proposer      *leader.Proposer
	monitor       *Monitor
	changeSem     *semaphore.Weighted
}

// NewManager returns the Manager of a replica.
func NewManager(cfg replica.Config, rep *replica.Replica, proposer *leader.Proposer, monitor *Monitor) *Manager {
	return &Manager{
		cfg,
		rep,
		NewRecordReader(rep.StateSource(), cfg.Logger),
		proposer,
		monitor,
		semaphore.NewWeighted(1),
	}
}

// Join checks the join token and adds a non-voter.
func (m *Manager) Join(ctx context.Context, req JoinRequest) error {
	if err := m.checkJoin(ctx, req); err != nil {
		return err
	}

	return m.runMembershipChange(ctx, func() error { return m.join(ctx, req.Token, req.Member) })
}

// Promote makes a node a voter.
func (m *Manager) Promote(ctx context.Context, req PromoteRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.promote(ctx, req.ID, req.Force) })
}

// Demote makes a node a non-voter.
func (m *Manager) Demote(ctx context.Context, req DemoteRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.demote(ctx, req.ID, req.Force) })
}

// Remove removes a node and retires its id.
func (m *Manager) Remove(ctx context.Context, req RemoveRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.remove(ctx, req.ID, req.Force) })
}

// TransferLeadership transfers leadership.
func (m *Manager) TransferLeadership(ctx context.Context, req TransferLeadershipRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.replica.TransferLeadership(ctx, req.ID) })
}

// Move changes a node's address.
func (m *Manager) Move(ctx context.Context, req MoveRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.move(ctx, req.ID, req.Address) })
}

// FinalizeUpgrade raises the cluster version to the newest that all members support.
func (m *Manager) FinalizeUpgrade(ctx context.Context, _ FinalizeUpgradeRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.finalizeUpgrade(ctx) })
}

// AcknowledgeLoss records that a person has read the report of a recovery.
func (m *Manager) AcknowledgeLoss(ctx context.Context, req state.AcknowledgeLoss) error {
	req.Now = m.cfg.Now()
	return m.commit(ctx, &req)
}

// GiveUpOnProvince lets the current recovery finish without a province.
func (m *Manager) GiveUpOnProvince(ctx context.Context, req GiveUpRequest) error {
	return m.runMembershipChange(ctx, func() error { return m.commit(ctx, &state.GiveUp{Province: req.Province}) })
}

// AddJoinToken stores the digest of a join token.
func (m *Manager) AddJoinToken(ctx context.Context, req AddJoinTokenRequest) error {
	return m.runMembershipChange(ctx, func() error {
		now := m.cfg.Now()
		if req.ExpiresAt <= now || req.ExpiresAt > now.Add(MaxJoinTokenLifetime) {
			return trust.Refuse(trust.Malformed, "invalid join token expiry %s: must be at most %s from now",
				req.ExpiresAt, MaxJoinTokenLifetime)
		}

		return m.commit(ctx, &state.AddJoinToken{Now: now, TokenDigest: req.Token, ExpiresAt: req.ExpiresAt})
	})
}

// Register records the data directory of a member. It does not wait for other changes.
func (m *Manager) Register(ctx context.Context, req RegisterDataDirRequest) error {
	return m.commit(ctx, &state.RegisterDataDir{Now: m.cfg.Now(), ID: req.ID, Incarnation: req.Incarnation})
}

// runMembershipChange calls f when no other change is in progress and a majority has confirmed that
// this node leads.
func (m *Manager) runMembershipChange(ctx context.Context, f func() error) error {
	if err := m.changeSem.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("%w: another membership change is in progress: %v", state.ErrBusy, err)
	}

	defer m.changeSem.Release(1)

	if err := m.replica.VerifyLeader(ctx); err != nil {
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
func (m *Manager) checkJoin(ctx context.Context, req JoinRequest) error {
	if !nodeIDPattern.MatchString(req.Member.ID) {
		return trust.Refuse(trust.Malformed,
			"invalid node id: must consist of at most 64 letters, digits, dots, underscores and hyphens, and start with a letter or digit")
	}

	if err := m.checkAddress(req.Member.Address); err != nil {
		return err
	}

	if err := m.replica.VerifyLeader(ctx); err != nil {
		return err
	}

	if !m.proposer.IsReady() { // the previous leader may have issued the token
		if err := m.replica.Barrier(ctx); err != nil {
			return err
		}
	}

	tx := m.replica.StateSource().ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return err
	}

	raw, err := db.Load(store.JoinTokenKey(req.Token))
	if err != nil {
		return err
	}

	if raw == nil {
		return trust.Refuse(trust.BadToken, "unknown join token: it was not issued by this cluster")
	}

	return nil
}

func (m *Manager) checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	portNumber, portErr := strconv.ParseUint(port, 10, 16)
	switch {
	case err != nil || host == "" || portErr != nil || portNumber == 0 || len(address) > 255:
		return trust.Refuse(trust.Malformed, "invalid Raft address: must be host:port with a fixed port")
	case m.cfg.TLS == nil && m.cfg.TLCP == nil && m.cfg.Transport == nil && !transport.IsLoopback(address):
		return trust.Refuse(trust.Malformed, "a cluster without TLS cannot have a node on another machine; %s",
			replica.RemedyNoTLS)
	}

	return nil
}

func (m *Manager) join(ctx context.Context, tokenDigest trust.Digest, member JoiningMember) error {
	record := state.Member{ID: member.ID, Address: member.Address}
	isRetry := m.memberRecords.Members()[member.ID] == record // the state machine checks that the token is the same
	server := raft.Server{
		ID:       raft.ServerID(member.ID),
		Address:  raft.ServerAddress(member.Address),
		Suffrage: raft.Nonvoter,
	}
	servers := m.replica.Servers()
	for _, other := range servers {
		if (other.ID == server.ID || other.Address == server.Address) && !isRetry {
			return trust.Refuse(trust.MemberExists,
				"the id or the address is already used by %s at %s; a node that lost its data must join under a new id",
				other.ID, other.Address)
		}
	}

	if len(servers) >= maxServers {
		return trust.Refuse(trust.MemberExists, "the cluster already has %d nodes, and the limit is %d",
			len(servers), maxServers)
	}

	err := m.commit(
		ctx,
		&state.EnrollMember{Now: m.cfg.Now(), TokenDigest: tokenDigest, Member: record, IsReader: member.ReadOnly},
	)
	if err != nil {
		return err
	}

	return m.replica.SetServer(ctx, server)
}

func (m *Manager) move(ctx context.Context, id, address string) error {
	server, err := m.replica.Server(id)
	if err != nil {
		return err
	}

	if err := m.checkAddress(address); err != nil {
		return err
	}

	server.Address = raft.ServerAddress(address)
	for _, other := range m.replica.Servers() {
		if other.ID != server.ID && other.Address == server.Address {
			return trust.Refuse(trust.MemberExists, "address %s is already used by %s", address, other.ID)
		}
	}

	if err := m.commit(ctx, &state.MoveMember{Now: m.cfg.Now(), ID: id, Address: address}); err != nil {
		return err
	}

	return m.replica.SetServer(ctx, server)
}

func (m *Manager) promote(ctx context.Context, id string, force bool) error {
	server, err := m.replica.Server(id)
	if err != nil {
		return err
	}

	if server.Suffrage == raft.Voter {
		return nil // already a voter
	}

	if !force {
		localIndex := m.replica.StateSource().View().AppliedIndex
		report, isReachable := m.monitor.fetchReports(ctx, []string{id})[id]
		if !isReachable {
			return trust.Refuse(trust.Behind, "%s is not responding: is it running?", id)
		}

		if report.AppliedIndex+replica.MaxPromotionLag < localIndex {
			return trust.Refuse(trust.Behind, "%s has applied only %d of %d entries; try again later",
				id, report.AppliedIndex, localIndex)
		}
	}

	if err := m.setReadOnly(ctx, id, false); err != nil {
		return err
	}

	server.Suffrage = raft.Voter
	return m.replica.SetServer(ctx, server)
}

// autoPromote promotes a node for autopilot, unless an operator has marked it read-only meanwhile.
func (m *Manager) autoPromote(ctx context.Context, id string) error {
	if err := m.changeSem.Acquire(ctx, 1); err != nil {
		return err
	}

	defer m.changeSem.Release(1)

	if m.memberRecords.Registrations()[id].IsReader {
		return fmt.Errorf("%s is read-only", id)
	}

	m.cfg.Logger.Info("promoting a node that has caught up", "member", id)
	return m.promote(ctx, id, true)
}

func (m *Manager) demote(ctx context.Context, id string, force bool) error {
	server, err := m.replica.Server(id)
	if err != nil {
		return err
	}

	if server.Suffrage != raft.Voter {
		return nil // already without a vote
	}

	if err := m.prepareVoterRemoval(ctx, id, force); err != nil {
		return err
	}

	if err := m.setReadOnly(ctx, id, true); err != nil {
		return err
	}

	return m.replica.Await(ctx, func(r *raft.Raft) raft.Future { return r.DemoteVoter(server.ID, 0, m.cfg.Timeout()) })
}

func (m *Manager) setReadOnly(ctx context.Context, id string, readOnly bool) error {
	if m.memberRecords.Registrations()[id].IsReader == readOnly {
		return nil
	}

	return m.commit(ctx, &state.SetReadOnly{Now: m.cfg.Now(), ID: id, IsReader: readOnly})
}

func (m *Manager) remove(ctx context.Context, id string, force bool) error {
	configuredAddress := m.cfg.MemberAddress(id) // a founding member has no record yet
	server, err := m.replica.Server(id)
	if err != nil {
		// If a leader failed between the two steps of a removal, the second one is still to be done.
		record, hasRecord := m.memberRecords.Members()[id]
		isUnknown := !hasRecord && configuredAddress == ""
		if record.Removed || isUnknown {
			return err
		}
	} else {
		if server.Suffrage == raft.Voter {
			if err := m.prepareVoterRemoval(ctx, id, force); err != nil {
				return err
			}
		}

		err := m.replica.Await(
			ctx,
			func(r *raft.Raft) raft.Future { return r.RemoveServer(server.ID, 0, m.cfg.Timeout()) },
		)
		if err != nil {
			return err
		}
	}

	return m.commit(ctx, &state.RemoveMember{Now: m.cfg.Now(), ID: id, Address: configuredAddress})
}

// prepareVoterRemoval returns nil if the cluster can do without the vote of id. If id is this node,
// it transfers leadership and returns state.ErrNoLeader, so that the request is retried on the next
// leader.
func (m *Manager) prepareVoterRemoval(ctx context.Context, id string, force bool) error {
	otherVoters := replica.WithoutIDs(m.replica.Voters(), id)
	reachableCount := len(m.monitor.fetchReports(ctx, otherVoters))
	quorum := replica.QuorumSize(otherVoters)
	switch {
	case len(otherVoters) == 0:
		return trust.Refuse(trust.NoQuorum, "%s is the last voter", id)
	case reachableCount < quorum && !force:
		return trust.Refuse(trust.NoQuorum, "without %s, only %d of %d voters respond, but the quorum is %d",
			id, reachableCount, len(otherVoters), quorum)
	case id == m.cfg.NodeID:
		if err := m.replica.TransferLeadership(ctx, ""); err != nil {
			return err
		}

		return fmt.Errorf("%w: leadership has just been transferred", state.ErrNoLeader)
	}

	return nil
}
