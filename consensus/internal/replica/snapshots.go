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

// Snapshots is Raft's snapshot store. It keeps no copies: the state is durable and records its
// applied index, so it is the only snapshot. Taking a snapshot syncs the state, sending one streams
// an archive, and receiving one builds a second database. Copies would cost a gigabyte for ten
// million events, and could disagree with the state. Snapshots is safe for concurrent use.
type Snapshots struct {
	store      *store.Store
	supervisor *Supervisor
	log        *slog.Logger
	clock      func() time.Time

	pins      pins
	pending   atomic.Pointer[transfer] // nil: no snapshot is being received
	installed atomic.Uint64
	synced    atomic.Pointer[time.Time]
}

// stateSnapshot is the id under which the state is listed.
const stateSnapshot = "state"

// membersKey stores the last Raft configuration that was applied.
var membersKey = store.MetaKey("members")

// SetMembers stores a configuration in Raft's encoding with the index of its entry.
func SetMembers(b *store.Batch, index uint64, configuration []byte) {
	b.Set(membersKey, append(binary.BigEndian.AppendUint64(nil, index), configuration...))
}

// stateMeta describes the state as a snapshot. members is the value that SetMembers stored.
func stateMeta(index, term, size uint64, members []byte) (_ *raft.SnapshotMeta, err error) {
	if len(members) <= 8 {
		return nil, fmt.Errorf("reading the members of the cluster in the state: %d bytes, want more than 8",
			len(members))
	}

	defer func() {
		if p := recover(); p != nil { // raft.DecodeConfiguration panics on malformed input
			err = fmt.Errorf("reading the members of the cluster in the state: %v", p)
		}
	}()
	return &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 stateSnapshot,
		Index:              index,
		Term:               term,
		Size:               int64(size),
		Configuration:      raft.DecodeConfiguration(members[8:]),
		ConfigurationIndex: binary.BigEndian.Uint64(members),
	}, nil
}

// Describe returns the applied index, the term and the members of a state, but not its size. It
// returns nil before the first entry.
func Describe(s *store.Store) (*raft.SnapshotMeta, error) {
	v, err := s.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()

	index, term, err := v.Applied()
	if err != nil || index == 0 {
		return nil, err
	}

	members, err := v.Load(membersKey)
	if err != nil {
		return nil, err
	}

	return stateMeta(index, term, 0, members)
}

// List returns the current state as the only snapshot, or nothing before the first entry.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	meta, err := Describe(s.store)
	if meta == nil {
		return nil, err
	}

	return []*raft.SnapshotMeta{meta}, nil
}

// Open returns an archive of the current state, which may be newer than the one listed. For the id
// of a received snapshot it returns a value for FSM.Restore.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id != stateSnapshot {
		t := s.pending.Load()
		if t == nil || t.meta.ID != id {
			return nil, nil, fmt.Errorf("opening snapshot %s: not found", id)
		}

		meta := t.meta
		return &meta, received{io.NopCloser(strings.NewReader("")), t.incoming}, nil
	}

	c, err := s.store.Checkpoint(membersKey)
	if err != nil {
		return nil, nil, s.supervisor.CheckDisk(err)
	}

	h := c.Header()
	meta, err := stateMeta(h.Index, h.Term, h.Size, c.Load(membersKey))
	if err != nil {
		c.Remove()
		return nil, nil, err
	}

	s.log.Info("sending the state as a snapshot", "applied", h.Index, "bytes", h.Size)
	return meta, s.pins.add(meta, c.Reader()), nil
}

// received carries a complete snapshot through Raft to FSM.Restore, which installs it without reading.
type received struct {
	io.ReadCloser
	incoming *store.Incoming
}

// Create begins a snapshot. Raft writes the leader's archive to the sink, or nothing for a local
// snapshot.
func (s *Snapshots) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	c raft.Configuration,
	at uint64,
	_ raft.Transport,
) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("beginning a snapshot: version %d, want %d", version, raft.SnapshotVersionMax)
	}

	meta := raft.SnapshotMeta{
		Version:            version,
		ID:                 fmt.Sprintf("received-%d-%d", term, index),
		Index:              index,
		Term:               term,
		Configuration:      c,
		ConfigurationIndex: at,
	}
	return &sink{of: s, transfer: transfer{meta: meta}}, nil
}

// Stats returns how many snapshots were installed since the start, and when a snapshot last made
// the state durable (nil: never).
func (s *Snapshots) Stats() (installed uint64, synced *time.Time) {
	return s.installed.Load(), s.synced.Load()
}

// sync makes the state durable.
func (s *Snapshots) sync() error {
	err := s.store.Sync()
	if err == nil {
		s.markSynced()
	}

	return err
}

func (s *Snapshots) markSynced() { s.synced.Store(new(s.clock())) }

// localSnapshot is a snapshot of this node's own state.
type localSnapshot struct{ of *Snapshots }

// Persist makes the state durable at least up to the snapshot's index, because Raft truncates its
// log next.
func (s localSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.of.sync(); err != nil {
		sink.Cancel()
		return s.of.supervisor.CheckDisk(err)
	}

	return sink.Close()
}

// Release does nothing.
func (localSnapshot) Release() {}
