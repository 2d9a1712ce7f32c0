package consensus_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The power fails before each sync. Everything that was visible to readers by then survives.
func TestPowerLossUnlearnsNothing(t *testing.T) {
	f := newMirrorFixture(t)
	type crash struct {
		disk          *vfs.MemFS
		visibleLeaves uint64
	}
	var crashes []crash
	var running atomic.Pointer[standalone.Registry]
	recordCrash := func() {
		c := crash{}
		if r := running.Load(); r != nil {
			c.visibleLeaves = r.View().Provinces[provinceCode].Log.Size
		}

		c.disk = f.disk.CrashClone(vfs.CrashCloneCfg{})
		crashes = append(crashes, c)
	}

	var mu sync.Mutex
	f.cfg.FS = consensustest.NewFaultyFS(f.disk, func(op consensustest.Op) consensustest.Fault {
		mu.Lock()
		defer mu.Unlock()

		if op.Kind == "sync" {
			recordCrash()
		}

		return consensustest.NoFault
	})

	r := f.openMirror()
	running.Store(r)
	old := f.updateWithEmptyLog()
	for i := range 3 {
		f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles(handleOfLeaf(i))))
	}

	mu.Lock()
	recordCrash()
	all := crashes
	running.Store(nil)
	mu.Unlock()
	for _, c := range all {
		f.cfg.FS = c.disk
		r := f.openMirror()
		if c.visibleLeaves > 0 {
			assertHandleStatus(t, r, handleOfLeaf(c.visibleLeaves-1), statuslog.StatusRevoked)
			f.assertRefused("an older head", r.AcceptUpdate(t.Context(), old), trust.Rollback)
		}

		f.assertNoError(r.Close())
	}
}

func TestAFailedSyncExitsBeforeAnybodySeesTheWrite(t *testing.T) {
	f := newMirrorFixture(t)
	var broken atomic.Bool
	f.cfg.FS = consensustest.NewFaultyFS(f.disk, func(consensustest.Op) consensustest.Fault {
		if broken.Load() {
			return consensustest.FailBefore
		}

		return consensustest.NoFault
	})

	exits := make(chan int, 8)
	f.cfg.Exit = func(code int) { exits <- code }
	r := must(standalone.Open(f.cfg)) // never closed, like the database of a process that exits
	f.assertNoError(r.AcceptNationalLists(t.Context(), f.RawNationalLists()))
	f.assertNoError(r.Migrate(t.Context())) // so that the database gets the next write
	broken.Store(true)
	if err := r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")); err == nil {
		t.Error("AcceptUpdate() succeeded without a sync")
	}

	code := <-exits
	err := r.Run(t.Context())
	if code != replica.ExitStorage {
		t.Errorf("exit code = %v, want %v", code, replica.ExitStorage)
	}

	if _, ok := errors.AsType[*replica.StopError](err); !ok {
		t.Errorf("Run() = %v, want a StopError", err)
	}

	if got := r.View().National; got != nil {
		t.Errorf("national list = %v, want nil", got)
	}
}

// A limitedSpaceFS reports the free space that the test sets, and accepts no change if that is zero.
type limitedSpaceFS struct {
	vfs.FS
	free *atomic.Uint64
}

func newLimitedSpaceFS(disk vfs.FS, free *atomic.Uint64) limitedSpaceFS {
	return limitedSpaceFS{consensustest.NewFaultyFS(disk, func(consensustest.Op) consensustest.Fault {
		if free.Load() == 0 {
			return consensustest.FailBefore
		}

		return consensustest.NoFault
	}), free}
}

func (fs limitedSpaceFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: fs.free.Load()}, nil
}

// A mirror with too little free space refuses updates but still answers, even after a restart. It
// accepts updates again once there is space.
func TestAFullDiskStopsOnlyTheWrites(t *testing.T) {
	const minFreeBytes = 32 << 20
	f := newMirrorFixture(t)
	var free atomic.Uint64
	free.Store(2 * minFreeBytes)
	f.cfg.FS = newLimitedSpaceFS(f.disk, &free)
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")))
	next := f.updateRevokingHandles("b")
	assertOnlyWritesFail := func() {
		t.Helper()
		if err := r.AcceptUpdate(t.Context(), next); !errors.Is(err, standalone.ErrDiskFull) {
			t.Errorf("AcceptUpdate() = %v, want %v", err, standalone.ErrDiskFull)
		}

		if r.Health().DiskProblem == "" {
			t.Error("DiskProblem is empty, want it to report the full disk")
		}

		assertHandleStatus(t, r, "a", statuslog.StatusRevoked)
	}

	free.Store(minFreeBytes - 1)
	assertOnlyWritesFail()
	f.assertNoError(r.Close())

	free.Store(0)
	r = f.openMirror()
	assertOnlyWritesFail()
	oldTx := r.ReadTx()
	defer oldTx.Close()

	free.Store(2 * minFreeBytes)
	f.assertNoError(r.AcceptUpdate(t.Context(), next))
	assertHandleStatus(t, r, "b", statuslog.StatusRevoked)
	events, err := oldTx.Events(provinceCode, "", statuslog.KindCredential, consensustest.Revocation("a").Subject)
	if len(events) != 1 {
		t.Errorf("Events() of an earlier transaction = %d events, %v, want 1", len(events), err)
	}

	if got := r.Health().DiskProblem; got != "" {
		t.Errorf("DiskProblem after space was freed = %q, want none", got)
	}
}

// A mirror does not open a directory that has a different pin, belongs to a node, lies inside a
// mirror's directory ("/mirror"), or is in use.
func TestMirrorRefusesWrongDirectories(t *testing.T) {
	f := newMirrorFixture(t)
	f.assertNoError(f.openMirror().Close())
	nodeIdentity := datadir.Identity{Province: provinceCode, Node: "n1", Pin: f.cfg.Pin, Version: 1}
	must(datadir.Claim(f.disk, "/node", nodeIdentity))
	for name, change := range map[string]func(*standalone.Config){
		"another pin":   func(c *standalone.Config) { c.Pin[0] ^= 1 },
		"a node's":      func(c *standalone.Config) { c.Dir = "/node" },
		"a part of one": func(c *standalone.Config) { c.Dir = "/mirror/registry" },
	} {
		cfg := f.cfg
		change(&cfg)
		_, openErr := standalone.Open(cfg)
		_, readErr := standalone.OpenReadOnly(cfg.Dir, cfg)
		if !errors.Is(openErr, datadir.ErrWrongDir) {
			t.Errorf("%s: Open() = %v, want ErrWrongDir", name, openErr)
		}

		if !errors.Is(readErr, datadir.ErrWrongDir) {
			t.Errorf("%s: OpenReadOnly() = %v, want ErrWrongDir", name, readErr)
		}
	}

	if _, err := standalone.OpenReadOnly("/nothing", f.cfg); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("OpenReadOnly() of no folder = %v, want %v", err, fs.ErrNotExist)
	}

	f.openMirror()
	if _, err := standalone.Open(f.cfg); err == nil {
		t.Error("two mirrors open one folder")
	}
}

// A mirror that has accepted nothing under a mistyped pin can reuse its directory with the right
// pin, once it has stopped.
func TestMistypedPinIsCorrected(t *testing.T) {
	f := newMirrorFixture(t)
	mistyped := f.cfg
	mistyped.Pin[0] ^= 1
	r := must(standalone.Open(mistyped))
	f.assertRefused("the national lists under a mistyped pin",
		r.AcceptNationalLists(t.Context(), f.RawNationalLists()), trust.NotPinned)
	if _, err := standalone.Open(f.cfg); !errors.Is(err, datadir.ErrWrongDir) {
		t.Errorf("Open() beside the running mirror = %v, want %v", err, datadir.ErrWrongDir)
	}

	f.assertNoError(r.Close())
	f.assertNoError(f.openMirror().Close())
	f.assertNoError(must(standalone.OpenReadOnly(f.cfg.Dir, f.cfg)).Close())
}

// One flipped bit in any of these files keeps a mirror from opening, with the exit code and remedy
// for a corrupt state.
func TestCorruptFilesOfAMirror(t *testing.T) {
	for _, pattern := range []string{"CURRENT", "CHECKSUMS", "*/MANIFEST-*", "*/*.log", "*/*.sst"} {
		t.Run(pattern, func(t *testing.T) {
			f := newMirrorFixture(t)
			f.cfg.FS = nil
			f.cfg.Dir = t.TempDir()
			f.cfg.Exit = func(int) {}
			for _, handle := range []string{"in a table", "in the log"} {
				r := f.openMirror()
				f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles(handle)))
				f.assertNoError(r.Close())
			}

			for _, path := range must(filepath.Glob(filepath.Join(f.cfg.Dir, "registry", "state", pattern))) {
				raw := must(os.ReadFile(path))
				raw[len(raw)/8] ^= 1
				f.assertNoError(os.WriteFile(path, raw, 0o600))
			}

			_, readErr := standalone.OpenReadOnly(f.cfg.Dir, f.cfg)
			_, openErr := standalone.Open(f.cfg)
			for _, err := range []error{readErr, openErr} {
				stop := new(replica.StopError)
				if !errors.As(err, &stop) {
					t.Fatalf("error = %v, want a StopError", err)
				}

				if stop.Code != replica.ExitCorruptState {
					t.Errorf("exit code = %v, want %v", stop.Code, replica.ExitCorruptState)
				}

				if want := "restart the mirror"; !strings.Contains(err.Error(), want) {
					t.Errorf("error = %q, want it to contain %q", err, want)
				}
			}
		})
	}
}

func TestReadOnlyMirrorWritesNothing(t *testing.T) {
	f := newMirrorFixture(t)
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(t.Context(), f.updateRevokingHandles("a")))
	f.assertNoError(r.Close())

	// The callback sees each operation that changes the disk.
	f.cfg.FS = consensustest.NewFaultyFS(f.disk, func(op consensustest.Op) consensustest.Fault {
		t.Errorf("OpenReadOnly() causes %s", op)
		return consensustest.FailBefore
	})

	r = must(standalone.OpenReadOnly(f.cfg.Dir, f.cfg))
	assertHandleStatus(t, r, "a", statuslog.StatusRevoked)
	if err := r.AcceptUpdate(t.Context(), f.updateRevokingHandles("b")); !errors.Is(err, standalone.ErrReadOnly) {
		t.Errorf("AcceptUpdate() = %v, want %v", err, standalone.ErrReadOnly)
	}

	f.assertNoError(r.Close())
}
