package store

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
)

// A crash at any point while reopening a cleanly closed store is not mistaken for corruption at the
// next start.
func TestCrashWhileOpeningAgain(t *testing.T) {
	const entries = 20
	fs := vfs.NewCrashableMem()
	s := openStore(t, fs)
	for index := uint64(1); index <= entries; index++ {
		b := s.NewBatch()
		b.Set(NationalListKey(index), fmt.Appendf(nil, "v%d", index))
		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	config := func(fs vfs.FS) Config {
		return Config{FS: fs, Dir: "state", Cluster: trust.Digest{7}, Logger: slog.New(slog.DiscardHandler)}
	}

	var mu sync.Mutex
	var clones []*vfs.MemFS
	watched := consensustest.NewFaultyFS(fs, func(consensustest.Op) consensustest.Fault {
		mu.Lock()
		defer mu.Unlock()

		clones = append(clones, fs.CrashClone(vfs.CrashCloneCfg{}), fs.CrashClone(vfs.CrashCloneCfg{
			UnsyncedDataPercent: 100,
			RNG:                 rand.New(rand.NewPCG(1, 1)),
		}))
		return consensustest.NoFault
	})

	again, err := Open(config(watched))
	if err != nil {
		t.Fatal(err)
	}

	mu.Lock()
	opened := clones
	mu.Unlock()
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}

	if len(opened) < 20 {
		t.Fatalf("opening again made %d changes, want more: the test shows nothing", len(opened)/2)
	}

	for i, clone := range opened {
		s, err := Open(config(clone))
		if err != nil {
			t.Errorf("after a crash at change %d: Open() = %v", i/2, err)
			continue
		}

		if got := appliedIndex(t, s); got != entries {
			t.Errorf("after a crash at change %d: entry %d, want %d", i/2, got, entries)
		}

		s.Close()
	}
}

// Open returns although the file system blocks all compactions. Each start flushes one more table,
// so some start finds a compaction due.
func TestOpenDoesNotWaitForACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		running := int64(0)
		for index := uint64(1); index <= 6; index++ {
			fs := consensustest.BlockCompactions(mem)
			release := time.AfterFunc(time.Second, func() { close(fs.Unblock) }) // when all goroutines are blocked
			s := openStore(t, fs)
			if !release.Stop() {
				t.Fatalf("start %d waited for a compaction", index)
			}

			running += dbOf(s.db).Metrics().Compact.NumInProgress
			close(fs.Unblock)
			commitEntry(t, s, index, NationalListKey(1))
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}

		if running == 0 {
			t.Error("no compaction ran after a start: the test shows nothing")
		}
	})
}

// With a delay of a minute, a compaction that is due has not run after 40 seconds, but has after
// 80.
func TestCompactionDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Open(Config{
			FS:              vfs.NewMem(),
			Dir:             "state",
			Logger:          slog.New(slog.DiscardHandler),
			CompactionDelay: time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		for index := uint64(1); index <= 4; index++ {
			commitEntry(t, s, index, NationalListKey(1))
			if err := dbOf(s.db).Flush(); err != nil {
				t.Fatal(err)
			}
		}

		for _, want := range []bool{false, true} {
			time.Sleep(40 * time.Second)
			if got := dbOf(s.db).Metrics().Compact.Count > 0; got != want {
				t.Errorf("compacted: %v, want %v", got, want)
			}
		}
	})
}
