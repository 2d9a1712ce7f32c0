package store_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
)

// noDelay lets compactions start as soon as pebbledb.Open returns.
const noDelay = 0

func assertNoError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// flushOverlappingTables writes the same key and flushes it, n times. Each table overlaps the others.
func flushOverlappingTables(t *testing.T, db *pebble.DB, n int) {
	t.Helper()
	for i := range n {
		assertNoError(t, db.Set([]byte("key"), fmt.Append(nil, i), pebble.NoSync))
		assertNoError(t, db.Flush())
	}
}

// newFSWithCompactionDue returns a closed database that needs a compaction, with the key's last
// value in the write-ahead log.
func newFSWithCompactionDue(t *testing.T) consensustest.CompactionBlockingFS {
	t.Helper()
	fs := consensustest.BlockCompactions(vfs.NewMem())
	db, err := pebble.Open("db", &pebble.Options{FS: fs, DisableAutomaticCompactions: true})
	assertNoError(t, err)
	flushOverlappingTables(t, db, 6)
	assertNoError(t, db.Set([]byte("key"), []byte("last"), pebble.Sync))
	assertNoError(t, db.Close())
	return fs
}

// pebble.Open waits for a compaction that is due, and pebbledb.Open does not. The file system
// blocks compactions until Unblock is closed. If the first case fails after an upgrade of Pebble,
// package pebbledb is obsolete.
func TestWhoWaitsForACompaction(t *testing.T) {
	for _, c := range []struct {
		name  string
		open  func(string, *pebble.Options) (*pebble.DB, error)
		waits bool
	}{
		{name: "pebble.Open", open: pebble.Open, waits: true},
		{
			name: "Open",
			open: func(dir string, o *pebble.Options) (*pebble.DB, error) {
				return pebbledb.Open(dir, o, noDelay)
			},
			waits: false,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs := newFSWithCompactionDue(t)
			opened := make(chan error, 1)
			var db *pebble.DB
			go func() {
				var err error
				db, err = c.open("db", &pebble.Options{FS: fs})
				opened <- err
			}()

			synctest.Wait()
			if waits := len(opened) == 0; waits != c.waits {
				t.Errorf("%s waits for the compaction: %v, want %v", c.name, waits, c.waits)
			}

			close(fs.Unblock)
			assertNoError(t, <-opened)
			assertNoError(t, db.Close())
		})
	}
}

// The compaction that was held back needs no write to start, and later ones follow it. The file
// system blocks compactions until Unblock is closed, and the key's latest value is "last".
func TestCompactionsRunAfterOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := newFSWithCompactionDue(t)
		db, err := pebbledb.Open("db", &pebble.Options{FS: fs}, noDelay)
		assertNoError(t, err)
		defer db.Close()

		synctest.Wait()
		if n := db.Metrics().Compact.NumInProgress; n != 1 {
			t.Errorf("after Open, %d compactions run, want 1", n)
		}

		if value, closer, err := db.Get([]byte("key")); err != nil || string(value) != "last" {
			t.Errorf("during the compaction, Get() = %q, %v, want last", value, err)
		} else {
			closer.Close()
		}

		close(fs.Unblock)
		for _, writes := range []int{0, 6} {
			flushOverlappingTables(t, db, writes)
			synctest.Wait()
			if n := db.Metrics().Levels[0].TablesCount; n >= 4 {
				t.Errorf("after %d more flushes, level 0 has %d tables, want fewer than 4", writes, n)
			}
		}
	})
}

func TestCompactionsStartAfterTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := newFSWithCompactionDue(t)
		db, err := pebbledb.Open("db", &pebble.Options{FS: fs}, 3*time.Second)
		assertNoError(t, err)
		defer db.Close()
		defer close(fs.Unblock)

		for want := range int64(2) {
			time.Sleep(2 * time.Second)
			if n := db.Metrics().Compact.NumInProgress; n != want {
				t.Errorf("%d s after Open with a delay of 3 s, %d compactions run, want %d", 2+2*want, n, want)
			}
		}
	})
}

// Close does not wait for the delay, and the end of the delay does not touch the closed database.
func TestCloseDuringTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := pebbledb.Open("db", &pebble.Options{FS: newFSWithCompactionDue(t)}, time.Second)
		assertNoError(t, err)
		assertNoError(t, db.Close())
		time.Sleep(2 * time.Second)
	})
}

// A scheduler serves one database, so it must not stay in the caller's options.
func TestOptionsAreUnchanged(t *testing.T) {
	o := &pebble.Options{FS: vfs.NewMem()}
	db, err := pebbledb.Open("db", o, noDelay)
	assertNoError(t, err)
	assertNoError(t, db.Close())
	if o.Experimental.CompactionScheduler != nil {
		t.Error("Open() left its scheduler in the options")
	}
}

func TestErrorOfPebbleIsReturned(t *testing.T) {
	db, err := pebbledb.Open("db", &pebble.Options{FS: vfs.NewMem(), ErrorIfNotExists: true}, noDelay)
	if db != nil || err == nil {
		t.Errorf("Open(missing database) = %v, %v, want an error", db, err)
	}
}
