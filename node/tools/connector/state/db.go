// Package state is the connector's database. For each authority, it has a copy of the authority's events, a
// copy of its rows, and a Record of the progress.
//
// The package owns the encodings, which every later release must be able to read. It takes no decisions.
// One goroutine at a time may use a Store; the exceptions are stated at its methods.
package state

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
)

// A DB is the Pebble database in the state directory. It is safe for concurrent use.
type DB struct {
	pebble   *pebble.DB
	failure  *stateFailure
	dir      string
	original *DB // set in a copy
}

// Open opens and locks the database in the state directory dir, and removes the scratch files that a
// crash has left there.
func Open(dir string) (*DB, error) { return open(dir, newStateFailure(dir)) }

func open(dir string, failure *stateFailure) (*DB, error) {
	if err := os.MkdirAll(filepath.Join(dir, "db"), 0o700); err != nil {
		return nil, err
	}

	if err := checkFreeSpace(vfs.Default, dir); err != nil {
		return nil, err
	}

	db, err := runUntilFailure(context.Background(), failure, func(context.Context) (*pebble.DB, error) {
		return pebble.Open(filepath.Join(dir, "db"), newPebbleOptions(vfs.Default, failure))
	})
	if writeErr := failure.err(); writeErr != nil { // the advice about a second connector would mislead
		return nil, writeErr
	}

	if err != nil {
		return nil, fmt.Errorf("opening %s, which only one connector may use at a time: %w", dir, err)
	}

	leftovers, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), spill.TempPrefix+"*") // fails only for a malformed pattern
	for _, name := range leftovers {
		_ = os.RemoveAll(filepath.Join(dir, name))
	}

	return &DB{pebble: db, failure: failure, dir: dir}, nil
}

const memTableBytes = 8 << 20

// checkFreeSpace returns an error if the disk is too full to open the database in dir. Opening flushes
// up to two memtables. An unknown amount of space passes.
func checkFreeSpace(disk vfs.FS, dir string) error {
	const minFreeBytes = 2 * memTableBytes
	usage, err := disk.GetDiskUsage(dir)
	isUsageKnown := err == nil && usage.TotalBytes > 0
	if isUsageKnown && usage.AvailBytes < minFreeBytes {
		return fmt.Errorf("the disk of the state directory %s has less than %d MiB free; free some space, and start the connector again",
			dir, minFreeBytes>>20)
	}

	return nil
}

// newPebbleOptions favours bulk work. A first load writes each row several times, and with Pebble's defaults spends a
// third of its time on compactions.
func newPebbleOptions(disk vfs.FS, failure *stateFailure) *pebble.Options {
	options := &pebble.Options{
		FS:                 haltingFS{FS: disk, failure: failure},
		Logger:             pebbledb.Logger{OnFatal: failure.haltOnError},
		EventListener:      &pebble.EventListener{BackgroundError: failure.haltOnError},
		CacheSize:          24 << 20,
		MemTableSize:       memTableBytes,
		FormatMajorVersion: pebbledb.Format,

		L0CompactionThreshold: 16,
		L0StopWritesThreshold: 32,
	}
	options.Levels[0].BlockSize = 16 << 10           // the lower levels inherit it
	options.Experimental.ReadSamplingMultiplier = -1 // reads cause no compactions
	options.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	return options
}

// Copy returns a checkpoint of db for a dry run. Closing the copy deletes it, and closes db, whose lock
// covers the copy until then.
func (db *DB) Copy() (*DB, error) {
	dir := filepath.Join(db.dir, spill.TempPrefix+"dry-run")
	checkpoint := func(context.Context) error { return db.pebble.Checkpoint(filepath.Join(dir, "db")) }
	if err := db.Guard(context.Background(), checkpoint); err != nil {
		return nil, err
	}

	dbCopy, err := open(dir, db.failure)
	if err != nil {
		_ = os.RemoveAll(dir) // otherwise the next start removes it
		return nil, err
	}

	dbCopy.original = db
	return dbCopy, nil
}

// Close unlocks the state directory. After a Failure, only the end of the process does that. If db is the result
// of Copy, Close also deletes its files.
func (db *DB) Close() error {
	if db.Failure() != nil {
		if db.original != nil {
			_ = os.RemoveAll(db.dir) // otherwise the next start removes it
		}

		return nil
	}

	err := db.Guard(context.Background(), func(context.Context) error { return db.pebble.Close() })
	if db.original != nil {
		err = errors.Join(err, os.RemoveAll(db.dir), db.original.Close())
	}

	return err
}

// Guard returns the result of run. If a write to the database fails first, it cancels run's context and returns
// that failure without waiting, because such a write never returns. Every use of db must be guarded.
func (db *DB) Guard(ctx context.Context, run func(context.Context) error) error {
	return db.failure.guard(ctx, run)
}

// Failure returns the first failed write to the state directory, or nil.
func (db *DB) Failure() error { return db.failure.err() }

// RecordFailure ends every Guard, as a failed write to the database does.
func (db *DB) RecordFailure(cause error) { db.failure.record(cause) }

// TempDir returns the directory for scratch files.
func (db *DB) TempDir() string { return db.dir }

// BytesWritten returns the size of all writes since the database was opened.
func (db *DB) BytesWritten() uint64 { return db.pebble.Metrics().WAL.BytesIn }

// load calls decode with the value under key, if there is one. It returns errCorruptState if decode fails.
func (db *DB) load(key []byte, decode func([]byte) error) error {
	value, closer, err := db.pebble.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	if err := errors.Join(decode(value), closer.Close()); err != nil {
		return errCorruptState
	}

	return nil
}
