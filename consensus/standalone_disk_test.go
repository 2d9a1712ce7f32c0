package consensus_test

import (
	"errors"
	"fmt"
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

// The power fails before each operation on the disk. What a reader had seen by then is still there.
func TestPowerLossUnlearnsNothing(t *testing.T) {
	w := newWorld(t)
	type crash struct {
		disk *vfs.MemFS
		seen uint64 // leaves
	}
	var crashes []crash
	var running atomic.Pointer[standalone.Registry]
	note := func() {
		c := crash{}
		if r := running.Load(); r != nil {
			c.seen = r.View().Provinces[code].Log.Size
		}

		c.disk = w.disk.CrashClone(vfs.CrashCloneCfg{})
		crashes = append(crashes, c)
	}

	var mu sync.Mutex
	w.cfg.FS = consensustest.NewFaultyFS(w.disk, func(op consensustest.Op) consensustest.Fault {
		mu.Lock()
		defer mu.Unlock()

		if op.Kind == "sync" {
			note()
		}

		return consensustest.NoFault
	})

	r := w.open()
	running.Store(r)
	old := w.revoke()
	for i := range 3 {
		w.check(r.AcceptUpdate(t.Context(), w.revoke(fmt.Sprint(i))))
	}

	mu.Lock()
	note()
	all := crashes
	running.Store(nil)
	mu.Unlock()
	for _, c := range all {
		w.cfg.FS = c.disk
		r := w.open()
		if c.seen > 0 {
			wantStatus(t, r, fmt.Sprint(c.seen-1), statuslog.StatusRevoked)
			w.wantRefusal("an older head", r.AcceptUpdate(t.Context(), old), trust.Rollback)
		}

		w.check(r.Close())
	}
}

func TestAFailedSyncExitsBeforeAnybodySeesTheWrite(t *testing.T) {
	w := newWorld(t)
	var broken atomic.Bool
	w.cfg.FS = consensustest.NewFaultyFS(w.disk, func(consensustest.Op) consensustest.Fault {
		if broken.Load() {
			return consensustest.FailBefore
		}

		return consensustest.NoFault
	})

	exits := make(chan int, 8)
	w.cfg.Exit = func(code int) { exits <- code }
	r := must(standalone.Open(w.cfg)) // never closed, like the database of a process that exits
	w.check(r.AcceptNationalLists(t.Context(), w.RawNationalLists()))
	broken.Store(true)
	if err := r.AcceptUpdate(t.Context(), w.revoke("a")); err == nil {
		t.Error("AcceptUpdate() succeeded without a sync")
	}

	var stop *replica.StopError
	code := <-exits
	err := r.Run(t.Context())
	if code != replica.ExitStorage {
		t.Errorf("exit code = %v, want %v", code, replica.ExitStorage)
	}

	if !errors.As(err, &stop) {
		t.Errorf("Run() = %v, want a StopError", err)
	}

	if got := r.View().National; got != nil {
		t.Errorf("national list = %v, want nil", got)
	}
}

// A tightFS reports the free space that the test sets, and accepts no change if that is zero.
type tightFS struct {
	vfs.FS
	free *atomic.Uint64
}

func tight(disk vfs.FS, free *atomic.Uint64) tightFS {
	return tightFS{consensustest.NewFaultyFS(disk, func(consensustest.Op) consensustest.Fault {
		if free.Load() == 0 {
			return consensustest.FailBefore
		}

		return consensustest.NoFault
	}), free}
}

func (fs tightFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: fs.free.Load()}, nil
}

func TestAFullDiskStopsOnlyTheWrites(t *testing.T) {
	const leastRoom = 32 << 20
	w := newWorld(t)
	var free atomic.Uint64
	free.Store(2 * leastRoom)
	w.cfg.FS = tight(w.disk, &free)
	r := w.open()
	w.check(r.AcceptUpdate(t.Context(), w.revoke("a")))
	next := w.revoke("b")
	wantFull := func() {
		t.Helper()
		if err := r.AcceptUpdate(t.Context(), next); !errors.Is(err, standalone.ErrDiskFull) {
			t.Errorf("AcceptUpdate() = %v, want %v", err, standalone.ErrDiskFull)
		}

		if r.Health().DiskProblem == "" {
			t.Error("DiskProblem is empty, want it to report the full disk")
		}

		wantStatus(t, r, "a", statuslog.StatusRevoked)
	}

	free.Store(leastRoom - 1)
	wantFull()
	w.check(r.Close())

	free.Store(0)
	r = w.open()
	wantFull()
	before := r.ReadTx()
	defer before.Close()

	free.Store(2 * leastRoom)
	w.check(r.AcceptUpdate(t.Context(), next))
	wantStatus(t, r, "b", statuslog.StatusRevoked)
	leaves, err := before.Events(code, "", statuslog.KindCredential, consensustest.Revocation("a").Subject)
	if len(leaves) != 1 {
		t.Errorf("Events() of an earlier transaction = %d events, %v, want 1", len(leaves), err)
	}

	if got := r.Health().DiskProblem; got != "" {
		t.Errorf("DiskProblem after space was freed = %q, want %q", got, "")
	}
}

func TestWrongFolders(t *testing.T) {
	w := newWorld(t)
	w.check(w.open().Close())
	must(datadir.Claim(w.disk, "/node", datadir.Identity{Province: code, Node: "n1", Pin: w.cfg.Pin, Version: 1}))
	for name, change := range map[string]func(*standalone.Config){
		"another pin":   func(c *standalone.Config) { c.Pin[0] ^= 1 },
		"a node's":      func(c *standalone.Config) { c.Dir = "/node" },
		"a part of one": func(c *standalone.Config) { c.Dir = "/mirror/registry" },
	} {
		cfg := w.cfg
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

	if _, err := standalone.OpenReadOnly("/nothing", w.cfg); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("OpenReadOnly() of no folder = %v, want %v", err, fs.ErrNotExist)
	}

	w.open()
	if _, err := standalone.Open(w.cfg); err == nil {
		t.Error("two mirrors open one folder")
	}
}

func TestMistypedPinIsCorrected(t *testing.T) {
	w := newWorld(t)
	mistyped := w.cfg
	mistyped.Pin[0] ^= 1
	r := must(standalone.Open(mistyped))
	w.wantRefusal("the national lists under a mistyped pin",
		r.AcceptNationalLists(t.Context(), w.RawNationalLists()), trust.NotPinned)
	if _, err := standalone.Open(w.cfg); !errors.Is(err, datadir.ErrWrongDir) {
		t.Errorf("Open() beside the running mirror = %v, want %v", err, datadir.ErrWrongDir)
	}

	w.check(r.Close())
	w.check(w.open().Close())
	w.check(must(standalone.OpenReadOnly(w.cfg.Dir, w.cfg)).Close())
}

func TestCorruptFilesOfAMirror(t *testing.T) {
	for _, pattern := range []string{"CURRENT", "CHECKSUMS", "*/MANIFEST-*", "*/*.log", "*/*.sst"} {
		t.Run(pattern, func(t *testing.T) {
			w := newWorld(t)
			w.cfg.FS = nil
			w.cfg.Dir = t.TempDir()
			w.cfg.Exit = func(int) {}
			for _, handle := range []string{"in a table", "in the log"} {
				r := w.open()
				w.check(r.AcceptUpdate(t.Context(), w.revoke(handle)))
				w.check(r.Close())
			}

			for _, path := range must(filepath.Glob(filepath.Join(w.cfg.Dir, "registry", "state", pattern))) {
				raw := must(os.ReadFile(path))
				raw[len(raw)/8] ^= 1
				w.check(os.WriteFile(path, raw, 0o600))
			}

			_, readErr := standalone.OpenReadOnly(w.cfg.Dir, w.cfg)
			_, openErr := standalone.Open(w.cfg)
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

func TestReadChangesNothing(t *testing.T) {
	w := newWorld(t)
	r := w.open()
	w.check(r.AcceptUpdate(t.Context(), w.revoke("a")))
	w.check(r.Close())
	w.cfg.FS = consensustest.NewFaultyFS(w.disk, func(op consensustest.Op) consensustest.Fault {
		t.Errorf("OpenReadOnly() causes %s", op)
		return consensustest.FailBefore
	})

	r = must(standalone.OpenReadOnly(w.cfg.Dir, w.cfg))
	wantStatus(t, r, "a", statuslog.StatusRevoked)
	if err := r.AcceptUpdate(t.Context(), w.revoke("b")); !errors.Is(err, standalone.ErrReadOnly) {
		t.Errorf("AcceptUpdate() = %v, want %v", err, standalone.ErrReadOnly)
	}

	w.check(r.Close())
}
