package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
)

// Types of the subpackages that appear in the methods of Registry.
type (
	Config           = replica.Config          // the configuration of a node
	Member           = replica.Member          // a configured member
	AutopilotConfig  = replica.AutopilotConfig // thresholds for health and promotion
	Federation       = replica.Federation      // the clusters of other provinces
	HeadReport       = replica.HeadReport      // the heads that a peer in one of those clusters has
	JoiningMember    = members.JoiningMember   // a node that wants to join
	ClusterVersions  = members.ClusterVersions // the progress of an upgrade
	NodeVersion      = members.NodeVersion     // the newest cluster version that a member supports
	StopError        = replica.StopError       // why a node stopped permanently or could not start
	NodeHealth       = members.NodeHealth      // the leader's view of a member
	ReadTx           = state.ReadTx            // a View with its events
	Receipt          = state.Receipt           // the position of a status batch in the log
	BatchNumberError = state.BatchNumberError  // a status batch has an unexpected number
)

// These limits are documented in the subpackages that define them.
const (
	MaxIdempotencyKeyBytes = state.MaxIdempotencyKeyBytes
	MaxJoinTokenLifetime   = members.MaxJoinTokenLifetime
)

// The codes of a StopError, with which the process exits. docs/operate/runbook.md explains them.
const (
	ExitStorage         = replica.ExitStorage
	ExitDiskFull        = replica.ExitDiskFull
	ExitDiskHung        = replica.ExitDiskHung
	ExitCorruptState    = replica.ExitCorruptState
	ExitWiped           = replica.ExitWiped
	ExitRemoved         = replica.ExitRemoved
	ExitDuplicate       = replica.ExitDuplicate
	ExitDiverged        = replica.ExitDiverged
	ExitFileLimit       = replica.ExitFileLimit
	ExitUpgradeRequired = replica.ExitUpgradeRequired
)

// Errors other than refusals. Packages state and datadir say when each is returned.
var (
	ErrNoLeader        = state.ErrNoLeader
	ErrUnknownOutcome  = state.ErrUnknownOutcome
	ErrBusy            = state.ErrBusy
	ErrCountInProgress = state.ErrCountInProgress
	ErrClosed          = state.ErrClosed
	ErrStopped         = state.ErrStopped
	ErrWrongDir        = datadir.ErrWrongDir
)

// A Registry is one node of the cluster. It is safe for concurrent use.
type Registry struct {
	*state.ViewSource // reads the applied state

	cfg            Config
	replica        *replica.Replica
	network        *members.Network
	verifier       *accept.Verifier
	backlogLimiter *backlog.Limiter
	forwardLimiter *backlog.ForwardLimiter
	cluster        *Cluster
	leader         *leader.Leader
	memberManager  *members.Manager
	healthWatcher  *healthWatcher
	closeOnce      func() error
}

// Run performs the leader's duties whenever this node is elected. It returns nil when ctx is done
// or the registry is closed, and the reason when the node stops.
func (r *Registry) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(func() {
		if r.catchUp(ctx) {
			r.replica.MarkCaughtUp()
		}
	})

	migrationCtx, cancel := context.WithCancel(ctx)
	defer cancel()

	wg.Go(func() { r.verifier.RunMigration(migrationCtx, r.leader.Proposer.IsReady, r.cfg.Logger) })
	return r.leader.Run(ctx, r.memberManager)
}

// Close transfers leadership, disconnects and closes the data directory, within a few election
// timeouts. Open read transactions stay valid until they are closed. Subsequent calls wait for the
// first and return its result.
func (r *Registry) Close() error { return r.closeOnce() }

// StepDown transfers leadership if this node has it, and waits for at most about two election
// timeouts. The node may be elected again.
func (r *Registry) StepDown() { r.replica.StepDown() }

// Leader returns the id and Raft address of the leader, and whether it is this node. Both strings
// are empty if no leader is known.
func (r *Registry) Leader() (id, address string, isSelf bool) { return r.replica.Leader() }

// Linearize waits until this node's read transactions include every write that any node
// acknowledged before the call. A read transaction opened afterwards is thus linearizable.
//
// Reads are normally served from the local state, which lags on a follower, and on a leader that
// was deposed without knowing it. Such a read could call a credential valid after its revocation
// was acknowledged. Linearize uses Raft's ReadIndex method (Ongaro, "Consensus: Bridging Theory and
// Practice", section 6.4): the leader names its commit index and confirms that it still leads, and
// this node waits until it has applied that index. It relies on no lease, and so on no clock.
//
// It returns ErrNoLeader if the leader cannot be asked, and ErrBusy if this node does not catch up
// in time.
func (r *Registry) Linearize(ctx context.Context) error {
	reply, err := r.submit(ctx, commitIndexRequest{})
	if errors.Is(err, ErrUnknownOutcome) {
		return fmt.Errorf("%w: asking for the commit index: %v", ErrNoLeader, err)
	}

	if err != nil {
		return err
	}

	if err := r.WaitApplied(ctx, reply.Index); err != nil {
		return err
	}

	r.replica.MarkCaughtUp()
	return nil
}

// WriteBackup writes a backup of the applied state; see backup.Write.
func (r *Registry) WriteBackup(w io.Writer, records *backup.UsageRecords) (backup.Label, error) {
	if err := r.replica.Supervisor().CheckRunning(); err != nil {
		return backup.Label{}, err
	}

	return backup.Write(
		w,
		r.replica.Store(),
		backup.Label{Province: r.cfg.LocalProvince, Pin: r.cfg.Pin, Node: r.cfg.NodeID, Made: r.cfg.Now()},
		records,
		r.cfg.Logger,
	)
}

// Cluster returns the interface that lists and changes the members.
func (r *Registry) Cluster() *Cluster { return r.cluster }

// UnhealthyMembers returns the members that are down or far behind.
func (r *Registry) UnhealthyMembers(ctx context.Context) []NodeHealth {
	return r.cluster.UnhealthyMembers(ctx)
}

// Health returns the node's condition without accessing the disk.
func (r *Registry) Health() Health {
	health := r.healthWatcher.health()
	if r.leader.Proposer.IsReady() {
		health.MigrationProblem = r.verifier.MigrationProblem()
	}

	return health
}

// ClockInDoubt reports whether the voters contradict this node's clock. Verdicts must then not
// depend on it.
func (r *Registry) ClockInDoubt() bool { return r.leader.ClockMonitor.DoubtReason() != "" }

// NotifyPeerProgress tells the registry that the result of Config.PeerProgress may have increased.
// It may block while a call to that function is in progress.
func (r *Registry) NotifyPeerProgress() { r.backlogLimiter.NotifyProgress() }

// Collector returns the registry's Prometheus metrics, which docs/reference/metrics.md lists.
func (r *Registry) Collector() prometheus.Collector { return newCollector(r) }
