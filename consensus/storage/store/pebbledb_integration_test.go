//go:build integration

package store_test

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
)

// One compaction fails, and writes stall. The test takes 35 s, because Pebble's clock for that
// ignores fake time.
func TestWritesResumeAfterAFailedCompaction(t *testing.T) {
	fs := &failingCompactionFS{FS: vfs.NewMem()}
	db, err := pebbledb.Open("db", &pebble.Options{FS: fs, L0CompactionThreshold: 1, L0StopWritesThreshold: 2}, noDelay)
	assertNoError(t, err)
	flushOverlappingTables(t, db, 1)
	assertNoError(t, db.Compact(t.Context(), []byte("a"), []byte("z"), false))
	fs.fail.Store(true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		flushOverlappingTables(t, db, 6)
	}()

	select {
	case <-done:
	case <-time.After(2 * time.Minute):
		t.Fatal("the writes are still stalled")
	}

	if fs.fail.Load() {
		t.Error("no compaction has failed")
	}

	assertNoError(t, db.Close())
}

// A failingCompactionFS fails the next table that a compaction creates, once fail is set.
type failingCompactionFS struct {
	vfs.FS
	fail atomic.Bool
}

func (f *failingCompactionFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" && f.fail.CompareAndSwap(true, false) {
		return nil, syscall.EIO
	}

	return f.FS.Create(name, category)
}
