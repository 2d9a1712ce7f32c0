package consensus

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/internal/leader"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state/audit"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

const (
	reserveEvery       = time.Minute      // how often a released reserve is restored, space permitting
	problemReportedFor = 30 * time.Second // how long a slow operation or a background error is reported
)

const remedyState = "this node must not serve: keep its directory for an investigation and replace it by a new node with an empty directory " +
	"and a new id; if other nodes stop at the same entry, it was accepted unverified and the cluster must be restored from a backup"

// Health is the condition of a node. An empty string means that there is no problem.
type Health struct {
	Disk     string        // why the disk is in doubt
	Clock    string        // why the clock is in doubt; the node then signs nothing
	Apart    string        // why the node does not participate in its cluster
	Against  string        // objections of other members, even if a majority accepts the node
	Canary   time.Duration // duration of the last or the pending test write
	Reserve  int64         // bytes of disk space in reserve
	Problems store.Problems

	Installing *replica.Installing // the snapshot that is being received, or nil
}

// A watcher watches a node's disk and audits its stored signatures in the background. It is safe
// for concurrent use.
type watcher struct {
	cfg      Config
	core     *replica.Replica
	peers    *members.Peers
	clocks   *leader.Clocks
	canary   *disk.Canary
	auditor  *audit.Auditor
	reserved atomic.Int64
}

// startWatcher watches a node until it is closed. A signature that does not verify stops the node:
// the entry may be forged or damaged.
func startWatcher(r *Registry) *watcher {
	cfg := r.cfg
	core := r.core
	w := &watcher{cfg: cfg, core: core, peers: r.peers, clocks: r.leader.Clocks}
	w.canary = disk.New(disk.Config{FS: cfg.Disk(), Dir: cfg.Dir, Every: cfg.CanaryEvery, Limit: cfg.DiskLimit})
	w.auditor = audit.New(audit.Config{
		View:   core.Store().View,
		Pin:    cfg.Pin,
		FS:     cfg.Disk(),
		Dir:    cfg.Dir,
		Rate:   max(cfg.AuditRate, 1),
		Share:  cfg.AuditShare,
		Every:  cfg.AuditEvery,
		Logger: cfg.Logger,
	})
	supervisor := core.Supervisor()
	supervisor.Go(func() error {
		if err := w.canary.Run(supervisor.UntilClosed()); err != nil {
			supervisor.DiskFailed(err)
		}

		return nil
	})

	if cfg.FS == nil {
		supervisor.Go(w.keepReserve)
	}

	if cfg.AuditRate >= 0 {
		supervisor.Go(func() error {
			if err := w.auditor.Run(supervisor.UntilClosed()); err != nil {
				return &StopError{
					Code:   ExitState,
					Err:    fmt.Errorf("the state does not verify: %w", err),
					Remedy: remedyState,
				}
			}

			return nil
		})
	}

	return w
}

// keepReserve maintains the disk reserve. A missing reserve does not stop the node.
func (w *watcher) keepReserve() error {
	for logged := false; ; {
		size, err := disk.KeepReserve(w.cfg.Dir, w.cfg.Reserve)
		w.reserved.Store(size)
		if size < w.cfg.Reserve && !logged {
			w.cfg.Logger.Warn("the disk has no space for the reserve", "want", w.cfg.Reserve, "error", err)
		}

		logged = size < w.cfg.Reserve
		if !w.core.Supervisor().Sleep(context.Background(), reserveEvery) {
			return nil
		}
	}
}

// status returns the node's condition without accessing the disk.
func (w *watcher) status() Health {
	s := Health{
		Disk:       w.canary.Doubt(),
		Against:    w.peers.Objections(),
		Canary:     w.canary.Latency(),
		Clock:      cmp.Or(w.clocks.Contradiction(), w.clocks.Doubt(w.core.Source().View())),
		Reserve:    w.reserved.Load(),
		Problems:   w.core.Store().Problems(),
		Installing: w.core.Snapshots().Installing(),
	}
	switch {
	case w.peers.Participates():
	case s.Against != "":
		s.Apart = "other nodes exclude this one, and no majority of the cluster accepts it: " + s.Against
	default:
		s.Apart = "this node has not been admitted to its cluster yet"
		if absent := w.peers.Unreached(); len(absent) > 0 {
			s.Apart = "this node has not been admitted to its cluster yet: " + absent[0].Text
		}
	}

	switch t := s.Problems; {
	case s.Disk != "":
	case t.Stalled:
		s.Disk = "writes of the state wait for flushes or compactions"
	case time.Since(t.ErrorAt) < problemReportedFor:
		s.Disk = "background work on the state failed: " + t.LastError
	case time.Since(t.SlowAt) < problemReportedFor:
		s.Disk = "an operation on the state's files took more than five seconds"
	}

	return s
}
