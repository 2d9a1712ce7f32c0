package replica

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// SnapshotStore is Raft's snapshot store. It keeps no copies: the state is durable and records its
// applied index, so it is the only snapshot. Taking a snapshot syncs the state, sending one streams
// an archive, and receiving one builds a second database. Copies would cost a gigabyte for ten
// million events, and could disagree with the state. SnapshotStore is safe for concurrent use.
type SnapshotStore struct {
	store      *store.Store
	supervisor *Supervisor
	log        *slog.Logger
	clock      func() time.Time

	pins            logPinSet
	pendingTransfer atomic.Pointer[snapshotTransfer] // nil if no snapshot is being received
	installCount    atomic.Uint64
	syncedAt        atomic.Pointer[time.Time]
}

// stateSnapshotID is the id under which the state is listed.
const stateSnapshotID = "state"

// raftConfigurationKey stores the last Raft configuration that was applied.
var raftConfigurationKey = store.MetaKey("members")

// StoreRaftConfiguration stores a configuration in Raft's encoding with the index of its entry.
func StoreRaftConfiguration(b *store.Batch, index uint64, configuration []byte) {
	b.Set(raftConfigurationKey, append(binary.BigEndian.AppendUint64(nil, index), configuration...))
}

// newSnapshotMeta describes the state as a snapshot. storedConfiguration is the value that
// StoreRaftConfiguration stored.
func newSnapshotMeta(index, term, size uint64, storedConfiguration []byte) (_ *raft.SnapshotMeta, err error) {
	if len(storedConfiguration) <= 8 {
		return nil, fmt.Errorf("reading the cluster members from the state: record is %d bytes, must be more than 8",
			len(storedConfiguration))
	}

	defer func() {
		if p := recover(); p != nil { // raft.DecodeConfiguration panics on malformed input
			err = fmt.Errorf("reading the cluster members from the state: %v", p)
		}
	}()
	return &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 stateSnapshotID,
		Index:              index,
		Term:               term,
		Size:               int64(size),
		Configuration:      raft.DecodeConfiguration(storedConfiguration[8:]),
		ConfigurationIndex: binary.BigEndian.Uint64(storedConfiguration),
	}, nil
}

// ReadSnapshotMeta returns the applied index, the term and the members of a state, but not its
// size. It returns nil before the first entry.
func ReadSnapshotMeta(s *store.Store) (*raft.SnapshotMeta, error) {
	view, err := s.View()
	if err != nil {
		return nil, err
	}
	defer view.Close()

	index, term, err := view.LastApplied()
	if err != nil {
		return nil, err
	}

	if index == 0 {
		return nil, nil // no entry has been applied
	}

	storedConfiguration, err := view.Load(raftConfigurationKey)
	if err != nil {
		return nil, err
	}

	return newSnapshotMeta(index, term, 0, storedConfiguration)
}

// List returns the current state as the only snapshot, or nothing before the first entry.
func (s *SnapshotStore) List() ([]*raft.SnapshotMeta, error) {
	meta, err := ReadSnapshotMeta(s.store)
	if meta == nil {
		return nil, err
	}

	return []*raft.SnapshotMeta{meta}, nil
}

// Open returns an archive of the current state, which may be newer than the one listed. For the id
// of a received snapshot it returns a value for FSM.Restore.
func (s *SnapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id != stateSnapshotID {
		t := s.pendingTransfer.Load()
		if t == nil || t.meta.ID != id {
			return nil, nil, fmt.Errorf("opening snapshot %s: not found", id)
		}

		meta := t.meta
		return &meta, receivedSnapshot{io.NopCloser(strings.NewReader("")), t.archive}, nil
	}

	checkpoint, err := s.store.Checkpoint(raftConfigurationKey)
	if err != nil {
		return nil, nil, s.supervisor.ExitIfDiskError(err)
	}

	header := checkpoint.Header()
	meta, err := newSnapshotMeta(header.Index, header.Term, header.Size, checkpoint.Load(raftConfigurationKey))
	if err != nil {
		_ = checkpoint.Remove()
		return nil, nil, err
	}

	s.log.Info("sending the state as a snapshot", "applied", header.Index, "bytes", header.Size)
	return meta, s.pins.add(meta, checkpoint.Reader()), nil
}

// receivedSnapshot carries a complete snapshot through Raft to FSM.Restore, which installs it
// without reading from it.
type receivedSnapshot struct {
	io.ReadCloser
	archive *store.IncomingArchive
}

// Create begins a snapshot. Raft writes the leader's archive to the sink, or nothing for a local
// snapshot.
func (s *SnapshotStore) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	configuration raft.Configuration,
	configurationIndex uint64,
	_ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("creating a snapshot: unsupported version %d, expected %d",
			version, raft.SnapshotVersionMax)
	}

	meta := raft.SnapshotMeta{
		Version:            version,
		ID:                 fmt.Sprintf("received-%d-%d", term, index),
		Index:              index,
		Term:               term,
		Configuration:      configuration,
		ConfigurationIndex: configurationIndex,
	}
	return &snapshotSink{snapshots: s, snapshotTransfer: snapshotTransfer{meta: meta}}, nil
}

// Stats returns how many snapshots have been installed since startup, and when a snapshot last made
// the state durable, or nil if none has.
func (s *SnapshotStore) Stats() (installCount uint64, syncedAt *time.Time) {
	return s.installCount.Load(), s.syncedAt.Load()
}

// syncState makes the state durable.
func (s *SnapshotStore) syncState() error {
	if err := s.store.Sync(); err != nil {
		return err
	}

	s.markSynced()
	return nil
}

func (s *SnapshotStore) markSynced() { s.syncedAt.Store(new(s.clock())) }

// localSnapshot is a snapshot of this node's own state.
type localSnapshot struct{ snapshots *SnapshotStore }

// Persist makes the state durable at least up to the snapshot's index, because Raft truncates its
// log next.
func (s localSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.snapshots.syncState(); err != nil {
		_ = sink.Cancel()
		return s.snapshots.supervisor.ExitIfDiskError(err)
	}

	return sink.Close()
}

// Release does nothing.
func (localSnapshot) Release() {}
