package store

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/trust"
)

// The disk fills at each write of a rewrite of tables. The cause is reported, and the data is
// intact before and after a crash.
func TestDiskFillsWhileTablesAreRewritten(t *testing.T) {
	writes := int64(0) // that succeed before the disk is full
	for ; ; writes++ {
		assertNoError := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("full after %d writes: %v", writes, err)
			}
		}

		digest := func(s *Store) trust.Digest {
			v, err := s.View()
			assertNoError(err)
			defer v.Close()

			d, err := v.Digest()
			assertNoError(err)
			return d
		}

		var writesLeft atomic.Int64
		var reported atomic.Bool
		writesLeft.Store(1 << 40)
		mem := vfs.NewCrashableMem()
		cfg := Config{
			Dir:               "state",
			Logger:            slog.New(slog.DiscardHandler),
			OnBackgroundError: func(err error) { reported.Store(errors.Is(err, syscall.ENOSPC)) },
		}
		cfg.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite) &&
				strings.HasSuffix(op.Path, ".sst") &&
				writesLeft.Add(-1) < 0 {
				return &errnoError{syscall.ENOSPC}
			}

			return nil
		}))

		s, err := Open(cfg)
		assertNoError(err)
		for round := range uint64(2) { // the second tables overlap the first
			assertNoError(s.compact(t.Context()))
			b := s.NewBatch()
			for i := range uint64(100) {
				b.Set(LeafPartKey("310000", 2*i+round, 0), []byte("part"))
				b.SetUnindexed(EventKey("310000", someKind, trust.Subject{byte(i)}, "police", 2*i+round, 0))
			}

			assertNoError(errors.Join(b.Commit(), dbOf(s.db).Flush(), s.Sync()))
		}

		want := digest(s)
		writesLeft.Store(writes)
		failure := s.compact(t.Context())
		cfg.FS = mem.CrashClone(vfs.CrashCloneCfg{})
		beforeCrash := digest(s)
		assertNoError(s.Close())
		if failure != nil && !reported.Load() {
			t.Errorf("full after %d writes: Background was not told of %v", writes, failure)
		}

		s, err = Open(cfg)
		assertNoError(err)
		assertNoError(s.compact(t.Context()))
		if beforeCrash != want {
			t.Errorf("full after %d writes: digest before the crash = %v, want %v", writes, beforeCrash, want)
		}

		if got := digest(s); got != want {
			t.Errorf("full after %d writes: digest after the crash = %v, want %v", writes, got, want)
		}

		s.Close()
		if failure == nil {
			break // the rewrite needs no more writes
		}
	}

	if writes < 4 {
		t.Errorf("the rewrite failed at %d writes, want at least 4", writes)
	}
}

// compact moves all data to the last level, which rewrites every table that has newer keys above it.
func (s *Store) compact(ctx context.Context) error {
	return dbOf(s.db).Compact(ctx, []byte{0}, []byte{0xff}, false)
}
