package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/audit"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// RecoverOptions holds what the operator declares for Recover.
type RecoverOptions struct {
	LostIDs         []string // all other members; their ids are retired
	NoOtherProvince bool     // no other province holds any of this province's data

	// Progress, if set, is called during the audit with the number of leaves checked and their
	// total.
	Progress func(done, total uint64)
}

// Recover turns a stopped node whose cluster has permanently lost its majority into a cluster of
// one. Every entry in the node's Raft log takes effect, committed or not, and the other members are
// removed. The cluster is then recovering: it signs nothing until it has asked other provinces for
// its heads. New nodes join as usual.
//
// Recover works on a copy, which it audits and starts before swapping it in. The original is kept
// as Dir.before-recover. After a crash between the two renames the node does not start, and Recover
// begins again from the original.
//
// The error wraps ErrRecoverRefused for a rejection and datadir.ErrWrongDir for the directory of
// another node.
func Recover(ctx context.Context, cfg replica.Config, opts RecoverOptions) (Inspection, error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return Inspection{}, err
	}

	err := undoInterruptedSwap(cfg.FileSystem(), cfg.Dir, datadir.RecoveringSuffix, datadir.BeforeRecoverSuffix)
	if err != nil {
		return Inspection{}, fmt.Errorf("undoing an interrupted recovery: %w", err)
	}

	return inspect(cfg, func(servers []raft.Server) error {
		if err := opts.checkLostIDs(cfg.NodeID, replica.ServerIDs(servers)); err != nil {
			return err
		}

		if err := checkOthersStopped(ctx, cfg.NodeID, servers, ErrRecoverRefused); err != nil {
			return err
		}

		fsys := cfg.FileSystem()
		originalDir := cfg.Dir + datadir.BeforeRecoverSuffix
		copyCfg := cfg
		if _, err := fsys.Stat(originalDir); err == nil {
			return fmt.Errorf("%w: %s is left over from an earlier recovery; move it away first",
				ErrRecoverRefused, originalDir)
		}

		copyCfg.Dir += datadir.RecoveringSuffix
		if err := recoverCopy(ctx, cfg.Dir, copyCfg, opts); err != nil {
			return errors.Join(fmt.Errorf("recovering a copy of %s: %w", cfg.Dir, err), fsys.RemoveAll(copyCfg.Dir))
		}

		if err := store.MoveDir(fsys, cfg.Dir, originalDir); err != nil {
			return err
		}

		return store.MoveDir(fsys, copyCfg.Dir, cfg.Dir)
	})
}

// undoInterruptedSwap moves the original back if Recover or Move crashed between its two renames.
// dir is then missing, or empty after a failed start.
func undoInterruptedSwap(fsys vfs.FS, dir, workSuffix, originalSuffix string) error {
	names, err := fsys.List(dir)
	if len(names) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return err
	}

	for _, suffix := range []string{workSuffix, originalSuffix} {
		if _, err := fsys.Stat(dir + suffix); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}

	return replaceDir(fsys, dir+originalSuffix, dir)
}

// replaceDir moves src to dst. It removes dst first, because a rename does not replace even an
// empty directory.
func replaceDir(fsys vfs.FS, src, dst string) error {
	if err := fsys.RemoveAll(dst); err != nil {
		return err
	}

	return store.MoveDir(fsys, src, dst)
}

// checkLostIDs requires LostIDs to name exactly the other members, which shows that the operator
// knows them.
func (o RecoverOptions) checkLostIDs(selfID string, ids []string) error {
	otherIDs := replica.WithoutIDs(ids, selfID)
	unknownIDs := replica.WithoutIDs(o.LostIDs, ids...)
	undeclaredIDs := replica.WithoutIDs(otherIDs, o.LostIDs...)
	switch {
	case !slices.Contains(ids, selfID):
		return fmt.Errorf("%w: %s is not in the latest configuration of its own log; it was removed or never admitted",
			ErrRecoverRefused, selfID)
	case slices.Contains(o.LostIDs, selfID):
		return fmt.Errorf("%w: %s cannot be declared lost because it is the surviving node", ErrRecoverRefused, selfID)
	case len(unknownIDs) > 0:
		return fmt.Errorf("%w: the cluster has no node %.100q; the other nodes are %s",
			ErrRecoverRefused, unknownIDs[0], strings.Join(otherIDs, ","))
	case len(undeclaredIDs) > 0:
		return fmt.Errorf("%w: %s must also be declared lost; only this node survives, and the others (%s) must rejoin under new ids",
			ErrRecoverRefused, undeclaredIDs[0], strings.Join(otherIDs, ","))
	}

	return nil
}

// checkOthersStopped returns an error that wraps refusalErr if anything is listening at the address
// of another member. A majority that is still running would continue alongside the recovered node,
// and both would sign heads. A network partition can hide such a majority, so this check only
// catches mistakes.
func checkOthersStopped(ctx context.Context, selfID string, servers []raft.Server, refusalErr error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()

	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i, server := range servers {
		wg.Go(func() {
			if string(server.ID) == selfID {
				return
			}

			conn, err := new(net.Dialer).DialContext(ctx, "tcp", string(server.Address))
			if err != nil {
				return // nothing is listening, as expected
			}

			_ = conn.Close()
			errs[i] = fmt.Errorf("%w: something is still listening at %s, the address of %s; stop that node first, or use it if its cluster works",
				refusalErr, server.Address, server.ID)
		})
	}

	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}

	return nil
}

// recoverCopy creates cfg.Dir from srcDir: it replays the log, replaces Raft's configuration and
// audits the state.
func recoverCopy(ctx context.Context, srcDir string, cfg replica.Config, opts RecoverOptions) error {
	if err := cfg.FileSystem().RemoveAll(cfg.Dir); err != nil {
		return err
	}

	err := store.CopyDir(cfg.FileSystem(), srcDir, cfg.Dir, func(name string) bool { return name == disk.ReserveFile })
	if err != nil {
		return err
	}

	self, _ := replica.FindServer(cfg.Servers(), cfg.NodeID)
	singleNodeConfig := raft.Configuration{Servers: []raft.Server{self}}
	_, offlineTransport := raft.NewInmemTransport(self.Address)
	err = withReplica(cfg, func(rep *replica.Replica, _ *datadir.Dir) error {
		markRecovering := func() error { return opts.markRecovering(cfg, rep, singleNodeConfig) }
		if err := replayLog(cfg, rep, singleNodeConfig, markRecovering); err != nil {
			return err
		}

		// Audit only the local log, because the province is down meanwhile and will sign only that
		// log. The background audit covers the other logs.
		const unlimitedRate = 1 << 30
		auditor := audit.New(audit.Config{OpenView: rep.Store().View, Pin: cfg.Pin, SignatureRate: unlimitedRate})
		if err := auditor.AuditOnce(ctx, cfg.LocalProvince, opts.Progress); err != nil {
			return fmt.Errorf("state verification failed: %w", err)
		}

		return nil
	})
	if err != nil {
		return err
	}

	return checkRecoveredNodeStarts(ctx, cfg, offlineTransport)
}

// replayLog applies every entry of the Raft log, calls afterReplay, and empties the log. The state
// is then the only snapshot, so nodes that join later receive what afterReplay has written.
func replayLog(cfg replica.Config, rep *replica.Replica, members raft.Configuration, afterReplay func() error) error {
	if err := rep.CheckLog(); err != nil {
		return err
	}

	_, offlineTransport := raft.NewInmemTransport("")
	fsm := recoveryFSM{rep.FSM(), afterReplay}
	err := raft.RecoverCluster(cfg.RaftConfig(), fsm, rep.Log(), rep.Log(), rep.Snapshots(), offlineTransport, members)
	if err != nil {
		return err
	}

	return rep.Supervisor().Failure()
}

// markRecovering removes the lost members from the state and marks it as recovering.
func (o RecoverOptions) markRecovering(
	cfg replica.Config,
	rep *replica.Replica,
	singleNodeConfig raft.Configuration,
) error {
	batch := rep.Store().NewBatch()
	replica.StoreRaftConfiguration(
		batch,
		rep.StateSource().View().AppliedIndex,
		raft.EncodeConfiguration(singleNodeConfig),
	)
	if err := rep.Supervisor().Failure(); err != nil {
		batch.Discard()
		return err
	}

	if err := state.MarkSoleSurvivor(batch, cfg.NodeID, o.LostIDs); err != nil {
		batch.Discard()
		return err
	}

	reason := fmt.Sprintf("its cluster permanently lost %s and was recovered from this node alone",
		strings.Join(o.LostIDs, ", "))
	if err := state.MarkRecovering(batch, rep.StateSource().View(), cfg.Now(), reason, o.NoOtherProvince); err != nil {
		batch.Discard()
		return err
	}

	return batch.Commit()
}

// recoveryFSM is the state machine for raft.RecoverCluster.
type recoveryFSM struct {
	raft.FSM
	afterReplay func() error
}

// Restore does nothing, because the snapshot is the state itself.
func (recoveryFSM) Restore(archive io.ReadCloser) error { return archive.Close() }

// Snapshot is called after the last entry has been applied.
func (f recoveryFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.afterReplay(); err != nil {
		return nil, err
	}

	return f.FSM.Snapshot()
}

// checkRecoveredNodeStarts starts the recovered node without a network. The node must become the
// leader and be recovering.
func checkRecoveredNodeStarts(ctx context.Context, cfg replica.Config, offlineTransport raft.Transport) error {
	if _, err := replica.ClaimDataDir(cfg); err != nil {
		return err
	}

	cfg.HeartbeatTimeout = 200 * time.Millisecond
	cfg.ElectionTimeout = 200 * time.Millisecond
	return withReplica(cfg, func(rep *replica.Replica, _ *datadir.Dir) error {
		if err := rep.CheckLog(); err != nil {
			return err
		}

		if err := rep.Start(offlineTransport); err != nil {
			return err
		}

		defer rep.Supervisor().Drain(cfg.Timeout())

		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()

		select {
		case <-rep.Raft().LeaderCh():
		case <-ctx.Done():
			return ctx.Err()
		}

		if err := rep.Barrier(ctx); err != nil {
			return err
		}

		if rep.StateSource().View().Recovery == nil {
			return errors.New("the state is not marked as recovering")
		}

		return nil
	})
}
