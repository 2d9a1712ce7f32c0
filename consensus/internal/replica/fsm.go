package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FSM is the registry as Raft's state machine. One goroutine calls its methods.
type FSM struct {
	core      *Replica   // its dir is nil in a replay
	retention *retention // nil without Raft

	machine *state.Machine
	view    *registry.View // as last published
}

var _ raft.BatchingFSM = (*FSM)(nil)

// load reads the machine from the store and publishes it.
func (f *FSM) load() error {
	v, err := f.core.store.View()
	if err != nil {
		return err
	}
	defer v.Close()

	version, err := state.ClusterVersion(v)
	if err == nil {
		err = f.enterVersion(version)
	}

	if err != nil {
		return err
	}

	if f.machine, err = state.Load(f.core.cfg.Own, v); err != nil {
		return err
	}

	f.machine.Judge(f.core.cfg.Judge)
	f.core.agreement.forget()
	f.publish()
	return nil
}

// enterVersion marks the data directory with a cluster version, before anything is written under
// it. It fails if this build is too old. The mark then keeps that build from starting again and
// serving its outdated state.
func (f *FSM) enterVersion(version uint64) error {
	if f.core.dir != nil {
		if err := f.core.dir.RaiseVersion(version); err != nil {
			return err
		}
	}

	return state.CheckVersion(version, f.core.cfg.NewestVersion())
}

// fail stops the node.
func (f *FSM) fail(err error) {
	if errors.Is(err, state.ErrNewer) {
		err = WithRemedy(err)
	}

	f.core.supervisor.fail(err)
}

// publish makes the machine's state the newest read transaction.
func (f *FSM) publish() {
	v, err := f.core.store.View()
	if err != nil {
		f.core.supervisor.fail(fmt.Errorf("opening a view of the state: %w", err))
		return
	}

	f.view = f.machine.View()
	f.view.MaxFormatVersion = f.core.cfg.Reads
	if err := f.core.publisher.Publish(f.view, v); err != nil {
		f.core.cfg.Logger.Error("an old view of the state was not closed", "error", err)
	}
}

// Apply applies one entry.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in one Pebble batch, which also records the applied index. It skips
// entries that were applied before a restart. If an entry cannot be applied, nothing is written,
// all entries fail, and the node stops.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	replies := make([]any, len(logs))
	err := f.core.supervisor.Failure()
	if err == nil {
		err = f.apply(logs, replies)
	}

	if err != nil {
		f.fail(f.core.supervisor.CheckDisk(err))
		return slices.Repeat([]any{state.ErrStopped}, len(logs))
	}

	return replies
}

func (f *FSM) apply(logs []*raft.Log, replies []any) (err error) {
	batch := f.core.store.NewBatch()
	changed := false
	for i, l := range logs {
		switch {
		case l.Index <= f.machine.AppliedIndex():
			continue
		case f.machine.FormatVersion() > cmp.Or(f.core.cfg.Reads, national.NewestFormat):
			// the entry waits in the log; see Outdated
			replies[i] = state.ErrNoLeader
			continue
		case l.Type == raft.LogConfiguration:
			SetMembers(batch, l.Index, l.Data)
			err = f.machine.Skip(batch, l.Index, l.Term, l.Data)
		default:
			replies[i], err = f.machine.Apply(batch, l.Index, l.Term, l.Data)
		}

		if err == nil {
			err = f.enterVersion(f.machine.ClusterVersion())
		}

		if err != nil {
			break
		}

		changed = true
	}

	if err != nil || !changed {
		batch.Drop()
		return err
	}

	if err = batch.Commit(); err != nil {
		return err
	}

	f.publish()
	if f.retention == nil || f.machine.AppliedIndex() != logs[len(logs)-1].Index {
		return nil
	}

	return f.retention.applied(logs)
}

// Snapshot returns a snapshot that syncs the state when Raft persists it. It fails on an outdated
// node, whose log must keep the entries that the state lacks.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.core.supervisor.Failure(); err != nil {
		return nil, err
	}

	if err := Outdated(f.view); err != nil {
		return nil, err
	}

	return localSnapshot{f.core.snapshots}, nil
}

// Restore replaces the state by a snapshot that Snapshots has received and verified.
func (f *FSM) Restore(archive io.ReadCloser) error {
	start := time.Now()
	if wrapped, ok := archive.(raft.ReadCloserWrapper); ok {
		archive = wrapped.WrappedReadCloser()
	}

	in, ok := archive.(received)
	if !ok {
		return fmt.Errorf("restoring the state: %T is not a received snapshot", archive)
	}

	if err := f.core.supervisor.Failure(); err != nil {
		return err
	}

	if err := f.core.snapshots.install(in.incoming); err != nil {
		f.core.supervisor.DiskFailed(err)
		return err
	}

	if err := f.load(); err != nil {
		f.fail(fmt.Errorf("loading the restored state: %w", err))
		return err
	}

	f.core.cfg.Logger.Info("restored the state from a snapshot",
		"applied", f.machine.AppliedIndex(), "duration", time.Since(start))
	index, term, err := f.core.store.Applied()
	if err != nil || f.retention == nil {
		return err
	}

	return f.retention.log.snapshotInstalled(index, term)
}
