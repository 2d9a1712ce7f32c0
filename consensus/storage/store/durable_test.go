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
	runFirst   = 8
	runSecond  = 14
	runArchive = 40
	runLast    = 46
)

// fromArchive is a key that only the archive contains.
var fromArchive = MetaKey("from")

// A diskRun is one run on a file system that fails once. Entries up to promised must survive every
// crash.
type diskRun struct {
	fs      *vfs.MemFS
	faulty  *consensustest.FaultyFS
	archive []byte

	mu       sync.Mutex
	promised uint64 // the entry below which Raft may have truncated its log
	op       consensustest.Op
	clones   []*vfs.MemFS // taken when the process exited
	dead     chan struct{}
}

func newDiskRun(archive []byte, ask func(*diskRun, consensustest.Op) consensustest.Fault) *diskRun {
	l := &diskRun{fs: vfs.NewCrashableMem(), archive: archive, dead: make(chan struct{})}
	l.faulty = consensustest.NewFaultyFS(l.fs, func(op consensustest.Op) consensustest.Fault { return ask(l, op) })
	return l
}

// crash returns three possible disk states: the synced data, all data, and a random mix. The mix
// may reorder directory entries, which journaling file systems do not, so Pebble may reject it.
func (l *diskRun) crash(seed int) []*vfs.MemFS {
	var clones []*vfs.MemFS
	for _, percent := range []int{0, 100, 50} {
		clones = append(clones, l.fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: percent,
			RNG:                 newRNG(seed + percent),
		}))
	}

	return clones
}

// fatal is Config.OnFatal. It simulates a process exit, after which writes are ignored.
func (l *diskRun) fatal(error) {
	l.mu.Lock()
	if l.clones == nil {
		l.clones = l.crash(l.op.Sequence)
		close(l.dead)
	}

	l.mu.Unlock()
	runtime.Goexit()
}

func (l *diskRun) promise(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.promised = max(l.promised, index)
}

// live uses the store like a node: it commits, takes snapshots, restores one and stops. Like Raft,
// it ignores non-fatal errors.
func (l *diskRun) live() {
	s, err := Open(Config{
		FS:      l.faulty,
		Dir:     "state",
		Cluster: trust.Digest{7},
		Logger:  slog.New(slog.DiscardHandler),
		OnFatal: l.fatal,
	})
	if err != nil {
		return
	}
	defer s.Close()

	l.commit(s, 1, runFirst)
	l.snapshot(s)
	l.commit(s, runFirst+1, runSecond)
	next := uint64(runSecond + 1)
	if s.Restore(bytes.NewReader(l.archive)) == nil {
		l.promise(runArchive)
		next = runArchive + 1
	}

	l.commit(s, next, next+2)
	l.snapshot(s)
	l.commit(s, next+3, next+runLast-runArchive-1)
}

func (l *diskRun) snapshot(s *Store) {
	c, err := s.Checkpoint()
	if err != nil {
		return
	}

	index := c.Header().Index
	if _, err := c.WriteTo(io.Discard); err == nil {
		l.promise(index)
	}

	c.Remove()
}

func (l *diskRun) commit(s *Store, from, to uint64) {
	for index := from; index <= to; index++ {
		b := s.NewBatch()
		b.Set(NationalListKey(index), fmt.Appendf(nil, "v%d", index))
		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			l.fatal(err) // as consensus does: it applies nothing more
		}
	}
}

// run calls live until it returns or fails fatally, and returns the possible disk states.
func (l *diskRun) run() []*vfs.MemFS {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.live()
	}()

	select {
	case <-ended:
	case <-l.dead:
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.clones == nil {
		l.clones = l.crash(l.op.Sequence)
	}

	return l.clones
}

// check opens each disk state; only the random mix may occasionally fail. Each must contain exactly
// the entries up to its index, which must be at least promised.
func (c *checker) check(what string, clones []*vfs.MemFS, promised uint64) {
	c.t.Helper()
	for i, fs := range clones {
		c.checkOne(fmt.Sprintf("%s, crash %d", what, i), fs, promised, i == 2)
	}
}

// checker counts the outcomes.
type checker struct {
	t                      *testing.T
	restored, not, refused int
}

func (c *checker) checkOne(what string, fs vfs.FS, promised uint64, mayRefuse bool) {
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

	index := appliedOf(t, s)
	if index < promised {
		t.Fatalf("%s: the state stands at entry %d, want at least %d, which was promised", what, index, promised)
	}

	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	mark, err := v.Load(fromArchive)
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
	if (restored && index < runArchive) || (!restored && index > runSecond+runLast-runArchive) {
		t.Fatalf("%s: the state stands at entry %d, restored=%v: half of a restore is seen", what, index, restored)
	}

	if restored {
		c.restored++
	} else {
		c.not++
	}
}

func (c *checker) enough() {
	c.t.Helper()
	if c.restored == 0 {
		c.t.Error("number of states from after the restore = 0, want more")
	}

	if c.not == 0 {
		c.t.Error("number of states from before the restore = 0, want more")
	}

	if 10*c.refused > c.restored+c.not {
		c.t.Errorf("%d states were refused, want at most a tenth of the %d that opened",
			c.refused, c.restored+c.not)
	}
}

func runArchiveBytes(t *testing.T) []byte {
	t.Helper()
	from := openAt(t, vfs.NewMem())
	for index := uint64(1); index <= runArchive; index++ {
		b := from.NewBatch()
		b.Set(NationalListKey(index), fmt.Appendf(nil, "v%d", index))
		b.Set(fromArchive, []byte{1})
		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	return archiveOf(t, from)
}

// The power fails before each disk operation.
func TestCrashAtEachStep(t *testing.T) {
	type moment struct {
		op       consensustest.Op
		promised uint64
		clones   []*vfs.MemFS
	}
	var moments []moment
	l := newDiskRun(runArchiveBytes(t), func(l *diskRun, op consensustest.Op) consensustest.Fault {
		l.mu.Lock()
		defer l.mu.Unlock()

		l.op = op
		moments = append(moments, moment{op, l.promised, l.crash(op.Sequence)})
		return consensustest.NoFault
	})

	l.run()
	c := &checker{t: t}
	for _, m := range moments {
		c.check(fmt.Sprintf("power lost before %s", m.op), m.clones, m.promised)
	}

	c.enough()
}

// If CURRENT and the databases do not match, Open reports the loss instead of starting empty.
func TestLostDatabaseIsNotRecreated(t *testing.T) {
	for what, damage := range map[string]func(fs vfs.FS) error{
		"database lost": func(fs vfs.FS) error { return fs.RemoveAll("state/000002") },
		"CURRENT lost":  func(fs vfs.FS) error { return fs.Remove("state/CURRENT") },
	} {
		fs := vfs.NewMem()
		s := openAt(t, fs)
		if err := s.Restore(bytes.NewReader(runArchiveBytes(t))); err != nil {
			t.Fatal(err)
		}

		if err := s.Close(); err != nil {
			t.Fatal(err)
		}

		if err := damage(fs); err != nil {
			t.Fatal(err)
		}

		if s, err := Open(s.cfg); err == nil {
			index := appliedOf(t, s)
			s.Close()
			t.Errorf("%s: Open() gave a state at entry %d, want an error", what, index)
		}
	}
}
