package replica

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// Installing is the progress of a snapshot that this node receives because it fell behind the
// leader's log.
type Installing struct {
	Phase    string // "receiving" (unpacking and hashing), "verifying" (opening the database) or "installing"
	Received uint64 // bytes
	Expected uint64 // bytes; 0: not known yet
	Entry    uint64 // the applied index of the snapshot
	Since    time.Time
}

// A transfer is a snapshot that is being received. Snapshots.pending points to an immutable copy.
type transfer struct {
	meta     raft.SnapshotMeta
	incoming *store.Incoming // nil until the first write
	phase    string
	since    time.Time
}

func (t transfer) in(phase string) *transfer {
	t.phase = phase
	return &t
}

// Installing returns the progress of the snapshot that is being received, or nil.
func (s *Snapshots) Installing() *Installing {
	t := s.pending.Load()
	if t == nil {
		return nil
	}

	received, expected := t.incoming.Progress()
	return &Installing{Phase: t.phase, Received: received, Expected: expected, Entry: t.meta.Index, Since: t.since}
}

// replace makes t the pending transfer and discards one that Raft never restored.
func (s *Snapshots) replace(t *transfer) {
	if old := s.pending.Swap(t); old != nil {
		old.incoming.Drop()
	}
}

// install switches the store to a verified snapshot.
func (s *Snapshots) install(in *store.Incoming) error {
	if err := s.store.Install(in); err != nil {
		return err
	}

	s.pending.Store(nil)
	s.installed.Add(1)
	s.markSynced()
	return nil
}

// logEvery is the shortest interval between two log lines about the progress of a snapshot.
const logEvery = 5 * time.Second

// A sink is a snapshot that Raft writes from one goroutine.
type sink struct {
	transfer
	of     *Snapshots
	logged time.Time
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Write unpacks the next part of an archive.
func (s *sink) Write(b []byte) (int, error) {
	if s.incoming == nil {
		s.incoming = s.of.store.Receive()
		s.since = time.Now()
		s.logged = time.Now()
		s.of.replace(s.in("receiving"))
		s.of.log.Info("receiving a snapshot: the leader's log no longer has the entries that this node lacks",
			"entry", s.meta.Index)
	}

	n, err := s.incoming.Write(b)
	if time.Since(s.logged) >= logEvery {
		s.logged = time.Now()
		received, expected := s.incoming.Progress()
		s.of.log.Info("receiving a snapshot", "entry", s.meta.Index, "received", received, "expected", expected)
	}

	return n, s.of.supervisor.CheckDisk(err)
}

// Close verifies the archive. The state is unchanged until FSM.Restore.
func (s *sink) Close() error {
	if s.incoming == nil {
		return nil
	}

	s.of.pending.Store(s.in("verifying"))
	h, err := s.incoming.Finish()
	if err == nil && (h.Index != s.meta.Index || h.Term != s.meta.Term) {
		s.incoming.Drop()
		err = fmt.Errorf("the leader announced entry %d of term %d, its archive has %d of %d",
			s.meta.Index, s.meta.Term, h.Index, h.Term)
	}

	if err != nil {
		s.of.pending.Store(nil)
		s.incoming = nil
		return s.of.supervisor.CheckDisk(fmt.Errorf("verifying a snapshot: %w", err))
	}

	s.of.pending.Store(s.in("installing"))
	s.of.log.Info("received and verified a snapshot", "entry", h.Index, "bytes", h.Size)
	return nil
}

// Cancel discards the archive.
func (s *sink) Cancel() error {
	if s.incoming != nil {
		s.of.replace(nil)
		s.incoming = nil
	}

	return nil
}
