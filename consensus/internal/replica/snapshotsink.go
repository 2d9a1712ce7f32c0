package replica

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// SnapshotProgress is the progress of a snapshot that this node receives because it fell behind the
// leader's log.
type SnapshotProgress struct {
	Phase         string // "receiving" (unpacking and hashing), "verifying" (opening the database) or "installing"
	ReceivedBytes uint64
	ExpectedBytes uint64 // 0 if not yet known
	Index         uint64 // the applied index of the snapshot
	StartedAt     time.Time
}

// A snapshotTransfer is a snapshot that is being received. SnapshotStore.pendingTransfer points to
// an immutable copy.
type snapshotTransfer struct {
	meta      raft.SnapshotMeta
	archive   *store.IncomingArchive // nil until the first write
	phase     string
	startedAt time.Time
}

func (t snapshotTransfer) withPhase(phase string) *snapshotTransfer {
	t.phase = phase
	return &t
}

// Progress returns the progress of the snapshot that is being received, or nil.
func (s *SnapshotStore) Progress() *SnapshotProgress {
	t := s.pendingTransfer.Load()
	if t == nil {
		return nil
	}

	receivedBytes, expectedBytes := t.archive.Progress()
	return &SnapshotProgress{
		Phase:         t.phase,
		ReceivedBytes: receivedBytes,
		ExpectedBytes: expectedBytes,
		Index:         t.meta.Index,
		StartedAt:     t.startedAt,
	}
}

// replacePendingTransfer makes t the pending transfer and discards any previous transfer that Raft
// never restored.
func (s *SnapshotStore) replacePendingTransfer(t *snapshotTransfer) {
	if old := s.pendingTransfer.Swap(t); old != nil {
		old.archive.Discard()
	}
}

// install switches the store to a verified snapshot.
func (s *SnapshotStore) install(archive *store.IncomingArchive) error {
	if err := s.store.Install(archive); err != nil {
		return err
	}

	s.pendingTransfer.Store(nil)
	s.installCount.Add(1)
	s.markSynced()
	return nil
}

// progressLogInterval is the shortest interval between two log lines about the progress of a
// snapshot.
const progressLogInterval = 5 * time.Second

// A snapshotSink is a snapshot that Raft writes from one goroutine.
type snapshotSink struct {
	snapshotTransfer
	snapshots *SnapshotStore
	loggedAt  time.Time
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Write unpacks the next part of an archive.
func (s *snapshotSink) Write(b []byte) (int, error) {
	if s.archive == nil {
		s.archive = s.snapshots.store.ReceiveArchive()
		s.startedAt = time.Now()
		s.loggedAt = time.Now()
		s.snapshots.replacePendingTransfer(s.withPhase("receiving"))
		s.snapshots.log.Info("receiving a snapshot: the leader's log no longer has the entries that this node is missing",
			"entry", s.meta.Index)
	}

	n, err := s.archive.Write(b)
	if time.Since(s.loggedAt) >= progressLogInterval {
		s.loggedAt = time.Now()
		received, expected := s.archive.Progress()
		s.snapshots.log.Info("receiving a snapshot", "entry", s.meta.Index, "received", received, "expected", expected)
	}

	return n, s.snapshots.supervisor.ExitIfDiskError(err)
}

// Close verifies the archive. The state is unchanged until FSM.Restore.
func (s *snapshotSink) Close() error {
	if s.archive == nil {
		return nil
	}

	s.snapshots.pendingTransfer.Store(s.withPhase("verifying"))
	header, err := s.finishArchive()
	if err != nil {
		s.snapshots.pendingTransfer.Store(nil)
		s.archive = nil
		return s.snapshots.supervisor.ExitIfDiskError(fmt.Errorf("verifying a snapshot: %w", err))
	}

	s.snapshots.pendingTransfer.Store(s.withPhase("installing"))
	s.snapshots.log.Info("received and verified a snapshot", "entry", header.Index, "bytes", header.Size)
	return nil
}

// finishArchive verifies the archive and compares it with the leader's announcement. After an error
// the archive has been discarded.
func (s *snapshotSink) finishArchive() (store.ArchiveHeader, error) {
	header, err := s.archive.Finish()
	if err != nil {
		return header, err
	}

	if header.Index != s.meta.Index || header.Term != s.meta.Term {
		s.archive.Discard()
		return header, fmt.Errorf("the leader announced entry %d of term %d, but its archive is at entry %d of term %d",
			s.meta.Index, s.meta.Term, header.Index, header.Term)
	}

	return header, nil
}

// Cancel discards the archive.
func (s *snapshotSink) Cancel() error {
	if s.archive != nil {
		s.snapshots.replacePendingTransfer(nil)
		s.archive = nil
	}

	return nil
}
