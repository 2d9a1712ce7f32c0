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
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FSM is the registry as Raft's state machine. One goroutine calls its methods.
type FSM struct {
	replica   *Replica      // its dataDir field is nil during a replay
	retention *logRetention // nil without Raft

	machine *state.Machine
	view    *registry.View // as last published
}

var _ raft.BatchingFSM = (*FSM)(nil)

// load reads the machine from the store and publishes it.
func (f *FSM) load() error {
	db, err := f.replica.store.View()
	if err != nil {
		return err
	}
	defer db.Close()

	version, err := state.ClusterVersion(db)
	if err != nil {
		return err
	}

	if err := f.recordClusterVersion(version); err != nil {
		return err
	}

	if f.machine, err = state.Load(f.replica.cfg.LocalProvince, db); err != nil {
		return err
	}

	f.machine.SetCommandFilter(f.replica.cfg.CommandFilter)
	f.replica.divergenceDetector.resetMatches()
	f.publish()
	return nil
}

// recordClusterVersion marks the data directory with a cluster version, before anything is written
// under it. It fails if this build is too old. The mark then keeps that build from starting again
// and serving its outdated state.
func (f *FSM) recordClusterVersion(version uint64) error {
	if f.replica.dataDir != nil {
		if err := f.replica.dataDir.RaiseClusterVersion(version); err != nil {
			return err
		}
	}

	return state.CheckClusterVersion(version, f.replica.cfg.NewestClusterVersion())
}

// fail stops the node.
func (f *FSM) fail(err error) {
	if errors.Is(err, state.ErrNeedsNewerRelease) {
		err = WithRemedy(err)
	}

	f.replica.supervisor.fail(err)
}

// publish makes the machine's state the newest read transaction.
func (f *FSM) publish() {
	v, err := f.replica.store.View()
	if err != nil {
		f.replica.supervisor.fail(fmt.Errorf("opening a view of the state: %w", err))
		return
	}

	f.view = f.machine.View()
	f.view.MaxFormatVersion = f.replica.cfg.MaxFormatVersion
	if err := f.replica.publisher.Publish(f.view, v); err != nil {
		f.replica.cfg.Logger.Error("cannot close an old view of the state", "error", err)
	}
}

// Apply applies one entry.
func (f *FSM) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in one Pebble batch, which also records the applied index. It skips
// entries that were applied before a restart. If an entry cannot be applied, nothing is written,
// all entries fail, and the node stops.
func (f *FSM) ApplyBatch(logs []*raft.Log) []any {
	replies, err := f.apply(logs)
	if err != nil {
		f.fail(f.replica.supervisor.ExitIfDiskError(err))
		return slices.Repeat([]any{state.ErrStopped}, len(logs))
	}

	return replies
}

// apply applies and commits the entries, and returns a reply for each.
func (f *FSM) apply(logs []*raft.Log) ([]any, error) {
	if err := f.replica.supervisor.Failure(); err != nil {
		return nil, err
	}

	batch := f.replica.store.NewBatch()
	replies, changed, err := f.applyToBatch(batch, logs)
	if err != nil {
		batch.Discard()
		return nil, err
	}

	if !changed {
		batch.Discard()
		return replies, nil // all entries were skipped
	}

	if err := batch.Commit(); err != nil {
		return nil, err
	}

	f.publish()
	if f.retention == nil || f.machine.AppliedIndex() != logs[len(logs)-1].Index {
		return replies, nil
	}

	return replies, f.retention.recordApplied(logs)
}

// applyToBatch writes the effects of the entries to batch. changed is false if it skipped them all.
func (f *FSM) applyToBatch(batch *store.Batch, logs []*raft.Log) (replies []any, changed bool, err error) {
	replies = make([]any, len(logs))
	for i, entry := range logs {
		switch {
		case entry.Index <= f.machine.AppliedIndex():
			continue
		case f.machine.FormatVersion() > cmp.Or(f.replica.cfg.MaxFormatVersion, national.NewestFormatVersion):
			// The entry stays in the log until the node is upgraded; see CheckFormatSupported.
			replies[i] = state.ErrNoLeader
			continue
		case entry.Type == raft.LogConfiguration:
			StoreRaftConfiguration(batch, entry.Index, entry.Data)
			err = f.machine.ApplyNonCommand(batch, entry.Index, entry.Term, entry.Data)
		default:
			replies[i], err = f.machine.Apply(batch, entry.Index, entry.Term, entry.Data)
		}

		if err != nil {
			return nil, false, err
		}

		if err := f.recordClusterVersion(f.machine.ClusterVersion()); err != nil {
			return nil, false, err
		}

		changed = true
	}

	return replies, changed, nil
}

// Snapshot returns a snapshot that syncs the state when Raft persists it. It fails on an outdated
// node, whose log must keep the entries that have not been applied to the state.
func (f *FSM) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.replica.supervisor.Failure(); err != nil {
		return nil, err
	}

	if err := CheckFormatSupported(f.view); err != nil {
		return nil, err
	}

	return localSnapshot{f.replica.snapshots}, nil
}

// Restore replaces the state with a snapshot that Snapshots has received and verified.
func (f *FSM) Restore(archive io.ReadCloser) error {
	start := time.Now()
	if wrapped, ok := archive.(raft.ReadCloserWrapper); ok {
		archive = wrapped.WrappedReadCloser()
	}

	snapshot, ok := archive.(receivedSnapshot)
	if !ok {
		return fmt.Errorf("restoring the state: %T is not a received snapshot", archive)
	}

	if err := f.replica.supervisor.Failure(); err != nil {
		return err
	}

	if err := f.replica.snapshots.install(snapshot.archive); err != nil {
		f.replica.supervisor.ExitOnDiskFailure(err)
		return err
	}

	if err := f.load(); err != nil {
		f.fail(fmt.Errorf("loading the restored state: %w", err))
		return err
	}

	f.replica.cfg.Logger.Info("restored the state from a snapshot",
		"applied", f.machine.AppliedIndex(), "duration", time.Since(start))
	index, term, err := f.replica.store.LastApplied()
	if err != nil {
		return err
	}

	if f.retention == nil {
		return nil
	}

	return f.retention.log.onSnapshotInstalled(index, term)
}
