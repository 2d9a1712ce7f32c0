package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/audit"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

const (
	diskReserveInterval   = time.Minute      // how often a released reserve is restored, space permitting
	problemReportDuration = 30 * time.Second // how long a slow operation or a background error is reported
)

const remedyInvalidState = "this node must not serve requests: keep its directory for investigation and replace it with a new node that has an empty directory " +
	"and a new id; if other nodes stop at the same entry, that entry was accepted without verification and the cluster must be restored from a backup"

// Health is the condition of a node. An empty string means that there is no problem.
type Health struct {
	DiskProblem      string        // why the disk is in doubt
	ClockProblem     string        // why the clock is in doubt; the node then signs nothing
	IsolationReason  string        // why the node does not participate in its cluster
	ExclusionReasons string        // why other members exclude this node, even if a majority accepts it
	MigrationProblem string        // on the leader: why the cluster cannot convert its stored data
	CanaryLatency    time.Duration // duration of the last or the pending test write
	ReservedBytes    int64         // bytes of disk space in reserve
	StoreProblems    store.Problems

	IncomingSnapshot *replica.SnapshotProgress // the snapshot that is being received, or nil
}

// A healthWatcher watches a node's disk and audits its stored signatures in the background. It is
// safe for concurrent use.
type healthWatcher struct {
	cfg           Config
	replica       *replica.Replica
	network       *members.Network
	clocks        *leader.ClockMonitor
	canary        *disk.Canary
	auditor       *audit.Auditor
	reservedBytes atomic.Int64
}

// startHealthWatcher watches a node until it is closed. A signature that does not verify stops the
// node: the entry may be forged or corrupt.
func startHealthWatcher(r *Registry) *healthWatcher {
	cfg := r.cfg
	rep := r.replica
	w := &healthWatcher{cfg: cfg, replica: rep, network: r.network, clocks: r.leader.ClockMonitor}
	w.canary = disk.NewCanary(
		disk.CanaryConfig{FS: cfg.FileSystem(), Dir: cfg.Dir, Interval: cfg.CanaryInterval, Timeout: cfg.DiskTimeout},
	)
	w.auditor = audit.New(audit.Config{
		OpenView:      rep.Store().View,
		ServedView:    rep.StateSource().View,
		Pin:           cfg.Pin,
		FS:            cfg.FileSystem(),
		Dir:           cfg.Dir,
		SignatureRate: max(cfg.AuditRate, 1),
		MaxDutyCycle:  cfg.AuditCPUShare,
		Interval:      cfg.AuditInterval,
		ListTurns:     &rep.StateSource().ListTurns,
		Logger:        cfg.Logger,
	})
	supervisor := rep.Supervisor()
	supervisor.Go(func() error {
		if err := w.canary.Run(supervisor.ContextUntilClosed()); err != nil {
			supervisor.ExitOnDiskFailure(err)
		}

		return nil
	})

	if cfg.FS == nil {
		supervisor.Go(w.maintainDiskReserve)
	}

	if cfg.AuditRate >= 0 {
		supervisor.Go(func() error {
			err := w.auditor.Run(supervisor.ContextUntilClosed())
			if errors.Is(err, state.ErrNeedsNewerRelease) {
				return replica.WithRemedy(err)
			}

			if err != nil {
				return &StopError{
					Code:   ExitCorruptState,
					Err:    fmt.Errorf("state verification failed: %w", err),
					Remedy: remedyInvalidState,
				}
			}

			return nil
		})
	}

	return w
}

// maintainDiskReserve periodically restores the disk reserve. A missing reserve does not stop the
// node.
func (w *healthWatcher) maintainDiskReserve() error {
	for hasWarned := false; ; {
		size, err := disk.EnsureReserve(w.cfg.Dir, w.cfg.ReserveBytes)
		w.reservedBytes.Store(size)
		if size < w.cfg.ReserveBytes && !hasWarned {
			w.cfg.Logger.Warn("not enough disk space for the reserve", "want", w.cfg.ReserveBytes, "error", err)
		}

		hasWarned = size < w.cfg.ReserveBytes
		if !w.replica.Supervisor().Sleep(context.Background(), diskReserveInterval) {
			return nil
		}
	}
}

// health returns the node's condition without accessing the disk.
func (w *healthWatcher) health() Health {
	health := Health{
		DiskProblem:      w.canary.Warning(),
		ExclusionReasons: w.network.ExclusionReasons(),
		CanaryLatency:    w.canary.Latency(),
		ClockProblem:     cmp.Or(w.clocks.DoubtReason(), w.clocks.PeerSkewProblem(w.replica.StateSource().View())),
		ReservedBytes:    w.reservedBytes.Load(),
		StoreProblems:    w.replica.Store().Problems(),
		IncomingSnapshot: w.replica.Snapshots().Progress(),
	}
	switch {
	case w.network.IsParticipating():
	case health.ExclusionReasons != "":
		health.IsolationReason = "other nodes exclude this node, and it is not accepted by a majority of the cluster: " + health.ExclusionReasons
	default:
		health.IsolationReason = "this node has not been admitted to its cluster yet"
		if unreachable := w.network.UnreachableMembers(); len(unreachable) > 0 {
			health.IsolationReason = "this node has not been admitted to its cluster yet: " + unreachable[0].Description
		}
	}

	switch problems := health.StoreProblems; {
	case health.DiskProblem != "":
	case problems.Stalled:
		health.DiskProblem = "writes to the state are stalled, waiting for flushes or compactions"
	case time.Since(problems.LastErrorAt) < problemReportDuration:
		health.DiskProblem = "background work on the state failed: " + problems.LastError
	case time.Since(problems.LastSlowAt) < problemReportDuration:
		health.DiskProblem = "an operation on the state's files took more than five seconds"
	}

	return health
}
