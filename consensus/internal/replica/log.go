package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/raftlog"
	"github.com/hutong-project/hutong/consensus/storage/store"
)

// Raft's keys for the current term and the term of the last vote.
var (
	keyCurrentTerm = []byte("CurrentTerm")
	keyVoteTerm    = []byte("LastVoteTerm")
)

// readUint64 returns the value of a key, or 0 if it is not set.
func readUint64(s raft.StableStore, key []byte) (uint64, error) {
	n, err := s.GetUint64(key)
	if err != nil && err.Error() != "not found" { // Raft matches the same text
		return 0, fmt.Errorf("reading %s of the Raft log: %w", key, err)
	}

	return n, nil
}

// LogBounds returns the first and the last index of a log.
func LogBounds(s raft.LogStore) (first, last uint64, err error) {
	first, err = s.FirstIndex()
	if err != nil {
		return first, last, err
	}

	last, err = s.LastIndex()
	return first, last, err
}

// LogPath returns the path of the Raft log in a data directory.
func LogPath(dir string) string { return filepath.Join(dir, "raft", "log.db") }

// A Log is a node's Raft log with its term and vote.
type Log struct {
	LogStore
	cfg  Config
	file *raftlog.Log // nil if the configuration supplied the store
}

// OpenLog opens or creates the Raft log in the data directory.
func OpenLog(cfg Config) (*Log, error) {
	if cfg.LogStore != nil {
		return &Log{LogStore: cfg.LogStore, cfg: cfg}, nil
	}

	dir := filepath.Dir(LogPath(cfg.Dir))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the directory of the Raft log: %w", err)
	}

	file, err := raftlog.Open(LogPath(cfg.Dir))
	if err != nil {
		return nil, fmt.Errorf("opening the Raft log: %w", err)
	}

	if cfg.FS == nil { // bbolt syncs its file, but not the directory entries that lead to it
		if err := errors.Join(store.SyncDir(store.DiskFS, dir), store.SyncDir(store.DiskFS, cfg.Dir)); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}

	encryptedLog := raftlog.EncryptedLog{Log: file, Keys: cfg.StorageKeys}
	// verify now, because later a missing key would look like a disk failure
	if _, err := encryptedLog.Verify(); err != nil {
		return nil, errors.Join(err, file.Close())
	}

	if cfg.StorageKeys == nil {
		return &Log{file, cfg, file}, nil
	}

	return &Log{encryptedLog, cfg, file}, nil
}

// File returns the file that OpenLog opened, or nil if the configuration supplied the store. Its
// entries may be encrypted, so read them through l.
func (l *Log) File() *raftlog.Log { return l.file }

// Close closes the file that OpenLog opened.
func (l *Log) Close() error {
	if l.file == nil {
		return nil
	}

	return l.file.Close()
}

// RaiseTerm sets the current term unless it is higher already, as a message from a new leader
// would. The vote is unchanged.
func (l *Log) RaiseTerm(term uint64) error {
	currentTerm, err := readUint64(l, keyCurrentTerm)
	if err != nil {
		return err
	}

	if currentTerm >= term {
		return nil // a term never decreases
	}

	return l.SetUint64(keyCurrentTerm, term)
}

// LastApplicableIndex returns the last entry up to index that reaches the state machine. Raft's
// internal entries never do, so waiting for one of them would block.
func (l *Log) LastApplicableIndex(index, appliedIndex uint64) (uint64, error) {
	for ; index > appliedIndex; index-- {
		var entry raft.Log
		switch err := l.GetLog(index, &entry); {
		case errors.Is(err, raft.ErrLogNotFound): // applied and truncated meanwhile
			return appliedIndex, nil
		case err != nil:
			return 0, fmt.Errorf("reading entry %d of the Raft log: %w", index, err)
		case entry.Type == raft.LogCommand, entry.Type == raft.LogConfiguration:
			return index, nil
		}
	}

	return index, nil
}

// checkAgainstState verifies that the log's term is not below the state's and that the log has
// every entry that the state is missing. Otherwise the log or the state was lost, corrupted or
// rolled back, and the node has forgotten its promises.
func (l *Log) checkAgainstState(db *store.Store, hasRun bool, wrappedLog *failStopLog) error {
	appliedIndex, appliedTerm, err := db.LastApplied()
	if err != nil {
		return err
	}

	term, err := readUint64(l, keyCurrentTerm)
	if err != nil {
		return err
	}

	firstIndex, lastIndex, err := LogBounds(l)
	switch {
	case err != nil:
		return fmt.Errorf("reading the Raft log: %w", err)
	case term == 0 && (hasRun || appliedIndex > 0 || lastIndex > 0):
		return fmt.Errorf("%w: %s has lost its Raft log; %s", datadir.ErrWrongDir, l.cfg.Dir, remedyCorrupt)
	case term < appliedTerm:
		return disk.NewCorruptionError(
			LogPath(l.cfg.Dir),
			fmt.Errorf("the Raft log is at term %d, but the state has an entry of term %d", term, appliedTerm),
		)
	}

	if lastIndex, err = l.clearIfInconsistent(appliedIndex, appliedTerm, lastIndex); err != nil {
		return err
	}

	for index := appliedIndex + 1; index <= lastIndex; index++ {
		if err := l.GetLog(index, new(raft.Log)); err != nil {
			return disk.NewCorruptionError(
				l.cfg.Dir,
				fmt.Errorf("the state is at entry %d and the Raft log has entries %d to %d: reading entry %d: %w",
					appliedIndex, firstIndex, lastIndex, index, err),
			)
		}
	}

	// Raft counts entries towards a snapshot from its own start, so a node that restarts often
	// would never truncate its log.
	keepCount := l.cfg.TrailingLogs
	isTooLong := firstIndex > 0 && lastIndex > keepCount && lastIndex-firstIndex >= keepCount+l.cfg.SnapshotThreshold
	if isTooLong {
		return wrappedLog.DeleteRange(firstIndex, min(appliedIndex, lastIndex-keepCount))
	}

	return nil
}

// clearIfInconsistent empties a log that ends before the applied index or has a different term at
// that index, and returns the new last index. It does the work of onSnapshotInstalled after a crash
// or a resync.
func (l *Log) clearIfInconsistent(appliedIndex, appliedTerm, lastIndex uint64) (uint64, error) {
	if appliedIndex == 0 || lastIndex == 0 {
		return lastIndex, nil
	}

	if lastIndex >= appliedIndex {
		var entry raft.Log
		err := l.GetLog(appliedIndex, &entry)
		if errors.Is(err, raft.ErrLogNotFound) {
			return lastIndex, nil // the log begins after the applied entry
		}

		if err != nil {
			return 0, fmt.Errorf("reading the Raft log: %w", err)
		}

		if entry.Term == appliedTerm {
			return lastIndex, nil
		}
	}

	l.cfg.Logger.Warn("removing Raft log entries that are inconsistent with the state",
		"applied", appliedIndex, "last", lastIndex)
	return 0, l.DeleteRange(1, lastIndex)
}

// bootstrap writes the first configuration unless there is a Raft state. Raft writes the term and
// then the members, and rejects a store that has a term. After a crash between the two writes
// bootstrap therefore resets the term, unless Raft has ever run (hasRun).
func bootstrap(
	cfg Config,
	hasRun bool,
	logs LogStore,
	snapshots raft.SnapshotStore,
	raftTransport raft.Transport,
) error {
	fail := func(err error) error { return fmt.Errorf("bootstrapping the cluster: %w", err) }
	hasState, err := raft.HasExistingState(logs, logs, snapshots)
	if err != nil {
		return fail(err)
	}

	if hasState && hasRun {
		return nil
	}

	if hasState {
		isComplete, err := isBootstrapped(logs, snapshots)
		if err != nil {
			return fail(err)
		}

		if isComplete {
			return nil
		}

		if err := logs.SetUint64(keyCurrentTerm, 0); err != nil {
			return fail(err)
		}
	}

	founders := raft.Configuration{Servers: cfg.Founders()}
	if err := raft.BootstrapCluster(cfg.RaftConfig(), logs, logs, snapshots, raftTransport, founders); err != nil {
		return fail(err)
	}

	return nil
}

// isBootstrapped reports whether Raft has stored more than the initial term.
func isBootstrapped(logs LogStore, snapshots raft.SnapshotStore) (bool, error) {
	snapshotMetas, err := snapshots.List()
	if err != nil {
		return false, err
	}

	lastIndex, err := logs.LastIndex()
	if err != nil {
		return false, err
	}

	voteTerm, err := readUint64(logs, keyVoteTerm)
	if err != nil {
		return false, err
	}

	term, err := readUint64(logs, keyCurrentTerm)
	if err != nil {
		return false, err
	}

	return len(snapshotMetas) > 0 || lastIndex > 0 || voteTerm > 0 || term != 1, nil
}

// A failStopLog exits the process when the Raft log cannot be read or written. Raft itself would
// panic, or step down and continue with unknown content on the disk.
type failStopLog struct {
	LogStore
	onFailure    func(error)
	durableIndex func() uint64 // the last index that is durable in the state
	pins         *logPinSet

	// snapshotEntry has the index and term of a snapshot that replaced the log. It is nil after the
	// next write.
	snapshotEntry atomic.Pointer[raft.Log]
}

// onSnapshotInstalled removes the entries up to a durable snapshot, unless the log contains the
// snapshot's last entry. The removed entries may include some that were never committed, which this
// node must never send as a leader.
//
// If uncommitted entries follow, Raft looks for the snapshot's term in the log, and would otherwise
// ask for snapshots forever (hashicorp/raft#697). GetLog supplies the term until the leader has
// overwritten them.
func (f *failStopLog) onSnapshotInstalled(index, term uint64) error {
	var entry raft.Log
	if err := f.GetLog(index, &entry); err == nil && entry.Term == term {
		return nil
	}

	first, last, err := LogBounds(f)
	if err != nil {
		return f.failOnWriteError(err)
	}

	if first == 0 {
		return nil // the log is empty
	}

	if last > index {
		f.snapshotEntry.Store(&raft.Log{Index: index, Term: term, Type: raft.LogNoop})
	}

	if first > index {
		return nil
	}

	return f.failOnWriteError(f.LogStore.DeleteRange(first, min(index, last)))
}

func (f *failStopLog) failOnWriteError(err error) error {
	if err != nil {
		err = fmt.Errorf("writing the Raft log: %w", err)
		f.onFailure(err)
	}

	return err
}

// GetLog implements raft.LogStore. A missing entry is not a failure.
func (f *failStopLog) GetLog(index uint64, l *raft.Log) error {
	if entry := f.snapshotEntry.Load(); entry != nil && entry.Index == index {
		*l = *entry
		return nil
	}

	err := f.LogStore.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) {
		return err
	}

	if err != nil {
		err = fmt.Errorf("reading the Raft log: %w", err)
		f.onFailure(err)
		return err
	}

	f.pins.advance(l, f.LogStore)
	return nil
}

// StoreLog implements raft.LogStore.
func (f *failStopLog) StoreLog(l *raft.Log) error {
	f.snapshotEntry.Store(nil)
	return f.failOnWriteError(f.LogStore.StoreLog(l))
}

// StoreLogs implements raft.LogStore.
func (f *failStopLog) StoreLogs(l []*raft.Log) error {
	f.snapshotEntry.Store(nil)
	return f.failOnWriteError(f.LogStore.StoreLogs(l))
}

// DeleteRange implements raft.LogStore. It removes a prefix only as far as the state is durable,
// because Raft's snapshot index also counts internal entries that never reach the state. Pinned
// entries remain. A suffix that a new leader overwrites is removed in full.
func (f *failStopLog) DeleteRange(low, high uint64) error {
	lastIndex, err := f.LogStore.LastIndex()
	if err != nil {
		return f.failOnWriteError(err)
	}

	if high < lastIndex {
		high = f.pins.lastDeletableIndex(min(high, f.durableIndex()))
	}

	if low > high || low == 0 { // 0 is the first index of an empty log
		return nil
	}

	return f.failOnWriteError(f.LogStore.DeleteRange(low, high))
}

// Set implements raft.StableStore.
func (f *failStopLog) Set(key, value []byte) error {
	return f.failOnWriteError(f.LogStore.Set(key, value))
}

// SetUint64 implements raft.StableStore.
func (f *failStopLog) SetUint64(key []byte, value uint64) error {
	return f.failOnWriteError(f.LogStore.SetUint64(key, value))
}
