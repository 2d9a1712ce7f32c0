package store

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
)

// The entries of a run: before the archive, in the archive, and after it.
const (
	firstSnapshotIndex = 8
	indexBeforeRestore = 14
	archiveIndex       = 40
	finalIndex         = 46
)

// archiveMarkerKey is a key that only the archive contains.
var archiveMarkerKey = MetaKey("from")

// A diskRun is one run on a file system that fails once. Entries up to durableIndex must survive every
// crash.
type diskRun struct {
	fs      *vfs.MemFS
	faulty  *consensustest.FaultyFS
	archive []byte

	mu           sync.Mutex
	durableIndex uint64 // the entry below which Raft may have truncated its log
	op           consensustest.Op
	clones       []*vfs.MemFS // taken when the process exited
	exited       chan struct{}
}

func newDiskRun(archive []byte, chooseFault func(*diskRun, consensustest.Op) consensustest.Fault) *diskRun {
	run := &diskRun{fs: vfs.NewCrashableMem(), archive: archive, exited: make(chan struct{})}
	run.faulty = consensustest.NewFaultyFS(run.fs, func(op consensustest.Op) consensustest.Fault {
		return chooseFault(run, op)
	})

	return run
}

// crashClones returns three possible disk states: the synced data, all data, and a random mix. The mix
// may reorder directory entries, which journaling file systems do not, so Pebble may reject it.
func (run *diskRun) crashClones(seed int) []*vfs.MemFS {
	var clones []*vfs.MemFS
	for _, percent := range []int{0, 100, 50} {
		clones = append(clones, run.fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: percent,
			RNG:                 newRNG(seed + percent),
		}))
	}

	return clones
}

// simulateExit is Config.OnFatal. It simulates a process exit, after which writes are ignored.
func (run *diskRun) simulateExit(error) {
	run.mu.Lock()
	if run.clones == nil {
		run.clones = run.crashClones(run.op.Sequence)
		close(run.exited)
	}

	run.mu.Unlock()
	runtime.Goexit()
}

func (run *diskRun) markDurable(index uint64) {
	run.mu.Lock()
	defer run.mu.Unlock()
	run.durableIndex = max(run.durableIndex, index)
}

// runWorkload uses the store like a node: it commits, takes snapshots, restores one and stops. Like
// Raft, it ignores non-fatal errors.
func (run *diskRun) runWorkload() {
	s, err := Open(Config{
		FS:      run.faulty,
		Dir:     "state",
		Cluster: trust.Digest{7},
		Logger:  slog.New(slog.DiscardHandler),
		OnFatal: run.simulateExit,
	})
	if err != nil {
		return
	}
	defer s.Close()

	run.commit(s, 1, firstSnapshotIndex)
	run.takeSnapshot(s)
	run.commit(s, firstSnapshotIndex+1, indexBeforeRestore)
	next := uint64(indexBeforeRestore + 1)
	if s.Restore(bytes.NewReader(run.archive)) == nil {
		run.markDurable(archiveIndex)
		next = archiveIndex + 1
	}

	run.commit(s, next, next+2)
	run.takeSnapshot(s)
	run.commit(s, next+3, next+finalIndex-archiveIndex-1)
}

func (run *diskRun) takeSnapshot(s *Store) {
	c, err := s.Checkpoint()
	if err != nil {
		return
	}

	index := c.Header().Index
	if _, err := c.WriteTo(io.Discard); err == nil {
		run.markDurable(index)
	}

	c.Remove()
}

func (run *diskRun) commit(s *Store, from, to uint64) {
	for index := from; index <= to; index++ {
		b := s.NewBatch()
		b.Set(NationalListKey(index), fmt.Appendf(nil, "v%d", index))
		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			run.simulateExit(err) // as consensus does: it applies nothing more
		}
	}
}

// runUntilExit calls runWorkload until it returns or fails fatally, and returns the possible disk
// states.
func (run *diskRun) runUntilExit() []*vfs.MemFS {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		run.runWorkload()
	}()

	select {
	case <-ended:
	case <-run.exited:
	}

	run.mu.Lock()
	defer run.mu.Unlock()

	if run.clones == nil {
		run.clones = run.crashClones(run.op.Sequence)
	}

	return run.clones
}

// assertRecoverable opens each disk state; only the random mix may occasionally fail. Each must
// contain exactly the entries up to its index, which must be at least durableIndex.
func (c *crashChecker) assertRecoverable(what string, clones []*vfs.MemFS, durableIndex uint64) {
	c.t.Helper()
	for i, fs := range clones {
		c.assertCloneRecoverable(fmt.Sprintf("%s, crash %d", what, i), fs, durableIndex, i == 2)
	}
}

// crashChecker counts the outcomes.
type crashChecker struct {
	t                              *testing.T
	restored, notRestored, refused int
}

func (c *crashChecker) assertCloneRecoverable(what string, fs vfs.FS, durableIndex uint64, mayRefuse bool) {
	t := c.t
	t.Helper()
	s, err := Open(Config{FS: fs, Dir: "state", Cluster: trust.Digest{7}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil && mayRefuse {
		c.refused++
		return
	}

	if err != nil {
		t.Fatalf("%s: Open() = %v, want the state", what, err)
	}

	defer s.Close()

	index := appliedIndex(t, s)
	if index < durableIndex {
		t.Fatalf("%s: the state stands at entry %d, want at least %d, which was promised", what, index, durableIndex)
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	mark, err := v.Load(archiveMarkerKey)
	if err != nil {
		t.Fatal(err)
	}

	n := uint64(0)
	err = v.Scan(NationalListKey(0), NationalListEndKey(), func(key, value []byte) error {
		n++
		if want := fmt.Sprintf("v%d", n); string(key) != string(NationalListKey(n)) || string(value) != want {
			return fmt.Errorf("key %x holds %q, want %q", key, value, want)
		}

		return nil
	})
	if err != nil || n != index {
		t.Fatalf("%s: the state at entry %d holds %d entries, %v", what, index, n, err)
	}

	restored := mark != nil
	if (restored && index < archiveIndex) || (!restored && index > indexBeforeRestore+finalIndex-archiveIndex) {
		t.Fatalf("%s: the state stands at entry %d, restored=%v: half of a restore is seen", what, index, restored)
	}

	if restored {
		c.restored++
	} else {
		c.notRestored++
	}
}

func (c *crashChecker) assertAllOutcomesSeen() {
	c.t.Helper()
	if c.restored == 0 {
		c.t.Error("number of states from after the restore = 0, want more")
	}

	if c.notRestored == 0 {
		c.t.Error("number of states from before the restore = 0, want more")
	}

	if 10*c.refused > c.restored+c.notRestored {
		c.t.Errorf("%d states were refused, want at most a tenth of the %d that opened",
			c.refused, c.restored+c.notRestored)
	}
}

func newSampleArchive(t *testing.T) []byte {
	t.Helper()
	from := openStore(t, vfs.NewMem())
	for index := uint64(1); index <= archiveIndex; index++ {
		b := from.NewBatch()
		b.Set(NationalListKey(index), fmt.Appendf(nil, "v%d", index))
		b.Set(archiveMarkerKey, []byte{1})
		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	return takeArchive(t, from)
}

// A workload commits entries to a store and restores an archive into it. Before each operation the
// disk is copied as a power loss would leave it. The copies have every entry that was synced by
// then, and include states from before and after the restore.
func TestCrashAtEachStep(t *testing.T) {
	type moment struct {
		op           consensustest.Op
		durableIndex uint64
		clones       []*vfs.MemFS
	}
	var moments []moment
	run := newDiskRun(newSampleArchive(t), func(run *diskRun, op consensustest.Op) consensustest.Fault {
		run.mu.Lock()
		defer run.mu.Unlock()

		run.op = op
		moments = append(moments, moment{op, run.durableIndex, run.crashClones(op.Sequence)})
		return consensustest.NoFault
	})

	run.runUntilExit()
	c := &crashChecker{t: t}
	for _, m := range moments {
		c.assertRecoverable(fmt.Sprintf("power lost before %s", m.op), m.clones, m.durableIndex)
	}

	c.assertAllOutcomesSeen()
}

// If CURRENT and the databases do not match, Open reports the loss instead of starting empty.
func TestLostDatabaseIsNotRecreated(t *testing.T) {
	for what, corrupt := range map[string]func(fs vfs.FS) error{
		"database lost": func(fs vfs.FS) error { return fs.RemoveAll("state/000002") },
		"CURRENT lost":  func(fs vfs.FS) error { return fs.Remove("state/CURRENT") },
	} {
		fs := vfs.NewMem()
		s := openStore(t, fs)

		// The restore creates database 000002.
		if err := s.Restore(bytes.NewReader(newSampleArchive(t))); err != nil {
			t.Fatal(err)
		}

		if err := s.Close(); err != nil {
			t.Fatal(err)
		}

		if err := corrupt(fs); err != nil {
			t.Fatal(err)
		}

		if s, err := Open(s.cfg); err == nil {
			index := appliedIndex(t, s)
			s.Close()
			t.Errorf("%s: Open() gave a state at entry %d, want an error", what, index)
		}
	}
}
