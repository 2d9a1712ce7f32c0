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

// RecoverOptions are the operator's statements for Recover.
type RecoverOptions struct {
	Lost            []string // all other members; their ids are retired
	NoOtherProvince bool     // no other province has data of this one

	// Progress, if set, is called during the audit with numbers of leaves.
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
// The error wraps ErrRecover for a rejection and datadir.ErrWrong for the directory of another node.
func Recover(ctx context.Context, cfg replica.Config, how RecoverOptions) (Inspection, error) {
	if err := cfg.CheckAndSetDefaults(); err != nil {
		return Inspection{}, err
	}

	if err := undoInterrupted(cfg.Disk(), cfg.Dir); err != nil {
		return Inspection{}, fmt.Errorf("undoing an interrupted recovery: %w", err)
	}

	return inspect(cfg, func(servers []raft.Server) error {
		if err := how.check(cfg.NodeID, replica.ServerIDs(servers)); err != nil {
			return err
		}

		if err := checkSilent(ctx, cfg.NodeID, servers, ErrRecover); err != nil {
			return err
		}

		files := cfg.Disk()
		before := cfg.Dir + datadir.BeforeRecoverSuffix
		copied := cfg
		if _, err := files.Stat(before); err == nil {
			return fmt.Errorf("%w: %s is left from an earlier recovery; move it away first", ErrRecover, before)
		}

		copied.Dir += datadir.RecoveringSuffix
		if err := recoverCopy(ctx, cfg.Dir, copied, how); err != nil {
			return errors.Join(fmt.Errorf("recovering a copy of %s: %w", cfg.Dir, err), files.RemoveAll(copied.Dir))
		}

		if err := store.MoveDir(files, cfg.Dir, before); err != nil {
			return err
		}

		return store.MoveDir(files, copied.Dir, cfg.Dir)
	})
}

// undoInterrupted moves the original back if Recover crashed between its two renames. dir is then
// missing, or empty after a failed start.
func undoInterrupted(files vfs.FS, dir string) error {
	names, err := files.List(dir)
	if len(names) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return err
	}

	for _, suffix := range []string{datadir.RecoveringSuffix, datadir.BeforeRecoverSuffix} {
		if _, err := files.Stat(dir + suffix); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}

	return replaceDir(files, dir+datadir.BeforeRecoverSuffix, dir)
}

// replaceDir removes to, because a rename does not even replace an empty directory, and moves from
// there.
func replaceDir(files vfs.FS, from, to string) error {
	if err := files.RemoveAll(to); err != nil {
		return err
	}

	return store.MoveDir(files, from, to)
}

// check requires Lost to name exactly the other members, which shows that the operator knows them.
func (how RecoverOptions) check(self string, ids []string) error {
	others := replica.Without(ids, self)
	unknown := replica.Without(how.Lost, ids...)
	unnamed := replica.Without(others, how.Lost...)
	switch {
	case !slices.Contains(ids, self):
		return fmt.Errorf("%w: %s is not in the latest configuration of its own log; it was removed or never admitted",
			ErrRecover, self)
	case slices.Contains(how.Lost, self):
		return fmt.Errorf("%w: %s cannot be declared lost, it is the surviving node", ErrRecover, self)
	case len(unknown) > 0:
		return fmt.Errorf("%w: the cluster has no node %.100q; the others are %s",
			ErrRecover, unknown[0], strings.Join(others, ","))
	case len(unnamed) > 0:
		return fmt.Errorf(
			"%w: %s is not declared lost; only this node survives, the others (%s) join again under new ids",
			ErrRecover, unnamed[0], strings.Join(others, ","),
		)
	}

	return nil
}

// checkSilent wraps refusal if anything listens at the address of another member. A majority that
// still runs would go on beside the recovered node, and both would sign heads. A network partition
// hides it, so this catches only a mistake.
func checkSilent(ctx context.Context, self string, servers []raft.Server, refusal error) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()

	running := make([]error, len(servers))
	var dials sync.WaitGroup
	for i, s := range servers {
		dials.Go(func() {
			if string(s.ID) == self {
				return
			}

			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", string(s.Address)); err == nil {
				_ = conn.Close()
				running[i] = fmt.Errorf(
					"%w: something still listens at %s, the address of %s; stop that node first, or use it if its cluster works",
					refusal,
					s.Address,
					s.ID,
				)
			}
		})
	}

	dials.Wait()
	for _, err := range running {
		if err != nil {
			return err
		}
	}

	return nil
}

// recoverCopy creates cfg.Dir from the directory from: it replays the log, replaces Raft's
// configuration and audits the state.
func recoverCopy(ctx context.Context, from string, cfg replica.Config, how RecoverOptions) error {
	if err := cfg.Disk().RemoveAll(cfg.Dir); err != nil {
		return err
	}

	err := store.CopyDir(cfg.Disk(), from, cfg.Dir, func(name string) bool { return name == disk.ReserveFile })
	if err != nil {
		return err
	}

	self, _ := replica.FindServer(cfg.Servers(), cfg.NodeID)
	alone := raft.Configuration{Servers: []raft.Server{self}}
	_, offline := raft.NewInmemTransport(self.Address)
	err = withReplica(cfg, func(core *replica.Replica, _ *datadir.Dir) error {
		if err := core.CheckLog(); err != nil {
			return err
		}

		fsm := recoveryFSM{core.FSM(), func() error { return how.mark(cfg, core, alone) }}
		err := raft.RecoverCluster(cfg.RaftConfig(), fsm, core.Log(), core.Log(), core.Snapshots(), offline, alone)
		if err == nil {
			err = core.Supervisor().Failure()
		}

		if err != nil {
			return err
		}

		// The province is down meanwhile, and will sign only its own log. The background audit
		// covers the others.
		const unlimited = 1 << 30
		auditor := audit.New(audit.Config{View: core.Store().View, Pin: cfg.Pin, Rate: unlimited})
		if err := auditor.Check(ctx, cfg.LocalProvince, how.Progress); err != nil {
			return fmt.Errorf("the state does not verify: %w", err)
		}

		return nil
	})
	if err != nil {
		return err
	}

	return trialRun(ctx, cfg, offline)
}

// mark removes the lost members from the state and marks it as recovering.
func (how RecoverOptions) mark(cfg replica.Config, core *replica.Replica, alone raft.Configuration) error {
	b := core.Store().NewBatch()
	replica.SetMembers(b, core.Source().View().AppliedIndex, raft.EncodeConfiguration(alone))
	err := core.Supervisor().Failure()
	if err == nil {
		err = state.MarkAlone(b, cfg.NodeID, how.Lost)
	}

	if err != nil {
		b.Drop()
		return err
	}

	why := fmt.Sprintf("its cluster permanently lost %s and was recovered from this node alone",
		strings.Join(how.Lost, ", "))
	if err := state.MarkRecovering(b, core.Source().View(), cfg.Now(), why, how.NoOtherProvince); err != nil {
		b.Drop()
		return err
	}

	return b.Commit()
}

// recoveryFSM is the state machine for raft.RecoverCluster.
type recoveryFSM struct {
	raft.FSM
	replayed func() error
}

// Restore does nothing, because the snapshot is the state itself.
func (recoveryFSM) Restore(archive io.ReadCloser) error { return archive.Close() }

// Snapshot is called after the last entry has been applied.
func (f recoveryFSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replayed(); err != nil {
		return nil, err
	}

	return f.FSM.Snapshot()
}

// trialRun starts the recovered node without a network. It must become the leader and be recovering.
func trialRun(ctx context.Context, cfg replica.Config, offline raft.Transport) error {
	if _, err := replica.ClaimDataDir(cfg); err != nil {
		return err
	}

	cfg.HeartbeatTimeout = 200 * time.Millisecond
	cfg.ElectionTimeout = 200 * time.Millisecond
	return withReplica(cfg, func(core *replica.Replica, _ *datadir.Dir) error {
		if err := core.CheckLog(); err != nil {
			return err
		}

		if err := core.Start(offline); err != nil {
			return err
		}

		defer core.Supervisor().Drain(cfg.Timeout())

		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()

		select {
		case <-core.Raft().LeaderCh():
		case <-ctx.Done():
			return ctx.Err()
		}

		err := core.Barrier(ctx)
		if err == nil && core.Source().View().Recovery == nil {
			err = errors.New("the state is not marked as recovering")
		}

		return err
	})
}
