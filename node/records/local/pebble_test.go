//go:build integration

package local

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
)

// Each start flushes one more table, so some start finds a compaction due.
func TestOpenDoesNotWaitForACompaction(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		for start, running := 1, int64(0); running == 0; start++ {
			if start > l0StopWritesThreshold {
				t.Fatal("no compaction ran after a start: the test shows nothing")
			}

			fs := consensustest.BlockCompactions(vfs.Default)
			release := time.AfterFunc(time.Second, func() { close(fs.Unblock) }) // when all goroutines are blocked
			s := openDatabase(cryptfs.Database{BaseFS: fs}, dir, slog.New(slog.DiscardHandler))
			if err := s.Err(); err != nil {
				t.Fatal(err)
			}

			if !release.Stop() {
				t.Fatalf("start %d waited for a compaction; Close() = %v", start, s.db.Close())
			}

			running = s.db.Metrics().Compact.NumInProgress
			close(fs.Unblock)
			if err := errors.Join(s.db.Set([]byte("key"), nil, pebble.Sync), s.db.Close()); err != nil {
				t.Fatal(err)
			}
		}
	})
}
