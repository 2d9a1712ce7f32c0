package local

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
)

const (
	// minFreeBytes is the disk space reserved for the registry, which stops the node when the disk
	// is full.
	minFreeBytes = 256 << 20

	// Records are written often, in random order, and rarely read. Large memtables and late
	// compaction cost less than half of Pebble's defaults.
	memTableSize          = 16 << 20
	l0CompactionThreshold = 16
	l0StopWritesThreshold = 64
	lBaseMaxBytes         = 256 << 20
)

var (
	// ErrNoSpace is returned when only the space for the registry is left.
	ErrNoSpace     = errors.New("not enough disk space for usage records")
	errStoreFailed = errors.New("the record store failed")
)

// A database is a Pebble database whose failure does not stop the node. It may be used concurrently.
type database struct {
	fs               vfs.FS
	encryptedFS      vfs.FS
	dir              string
	db               *pebble.DB
	log              *slog.Logger
	fatalErr         atomic.Pointer[error]     // Pebble's fatal error; once it is set, db must not be used
	ampleSpaceSeenAt atomic.Pointer[time.Time] // when the disk last had twice minFreeBytes
}

// openDatabase opens the database in dir. If the database is corrupt, it is moved aside, replacing
// any earlier corrupt copy. After any other error, the returned database is marked as failed.
func openDatabase(fileStorage cryptfs.Database, dir string, log *slog.Logger) *database {
	fs := fileStorage.BaseFS
	d := &database{fs: fs, encryptedFS: fileStorage.FS(), dir: dir, log: log}
	err := d.checkAndOpen(fileStorage)
	if err != nil && !isSystemError(err) && !cryptfs.IsKeyMismatch(err) {
		if d.db != nil { // Pebble hit the corruption right after opening
			_ = d.db.Close()
		}

		corruptDir := dir + CorruptDirSuffix
		log.Error("the record store is corrupt; moving it aside and starting a new one",
			"moved_to", fs.PathBase(corruptDir), "error", err)
		d.fatalErr.Store(nil)
		err = d.replaceWithEmpty(corruptDir)
	}

	if err != nil {
		log.Error("cannot open the record store; no usage records will be stored until a restart", "error", err)
		d.fatalErr.Store(&err)
	}

	return d
}

// checkAndOpen opens the database unless the disk is full, the storage keys do not match, or an
// earlier run has found it corrupt.
func (d *database) checkAndOpen(fileStorage cryptfs.Database) error {
	if err := d.fs.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}

	if err := d.checkSpace(); err != nil {
		return err
	}

	if err := fileStorage.CheckKeys(d.dir); err != nil {
		return err
	}

	if _, err := d.fs.Stat(d.fs.PathJoin(d.dir, corruptMarkerFile)); err == nil {
		return errStoreFailed
	}

	return d.open()
}

// replaceWithEmpty moves the closed database to corruptDir, and opens a new one in its place.
func (d *database) replaceWithEmpty(corruptDir string) error {
	if err := d.fs.RemoveAll(corruptDir); err != nil {
		return err
	}

	if err := d.fs.Rename(d.dir, corruptDir); err != nil {
		return err
	}

	if err := d.fs.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}

	return d.open()
}

// isSystemError reports whether opening failed because of a lock, disk space or permissions. A
// missing file counts as corruption.
func isSystemError(err error) bool {
	var errno syscall.Errno
	isSyscallFailure := errors.As(err, &errno) && errno != syscall.ENOENT
	return errors.Is(err, ErrNoSpace) || isSyscallFailure || strings.Contains(err.Error(), "lock held")
}

func (d *database) open() (err error) {
	done := make(chan struct{})
	go func() { // pebbledb.Logger.Fatalf exits the goroutine
		defer close(done)
		defer func() {
			if p := recover(); p != nil { // Pebble panics on some corrupt files
				err = fmt.Errorf("opening the record store: %v", p)
			}
		}()
		d.db, err = pebbledb.Open(d.dir, &pebble.Options{
			FS:                    d.encryptedFS,
			CacheSize:             pebbledb.MinCacheSize(memTableSize),
			FormatMajorVersion:    pebbledb.Format,
			Logger:                d.newPebbleLogger(),
			MemTableSize:          memTableSize,
			L0CompactionThreshold: l0CompactionThreshold,
			L0StopWritesThreshold: l0StopWritesThreshold,
			LBaseMaxBytes:         lBaseMaxBytes,
			Cleaner:               nonRecyclingCleaner{},
			EventListener:         &pebble.EventListener{DataCorruption: d.handleCorruption},
		}, 0)
	}()

	<-done
	return errors.Join(err, d.Err())
}

// corruptMarkerFile, if present, causes the database to be moved aside at the next start.
const corruptMarkerFile = "DAMAGED"

// handleCorruption marks the database as failed. Pebble can neither skip nor compact a corrupt
// block, so deliveries and cleanups would get stuck on it.
func (d *database) handleCorruption(info pebble.DataCorruptionInfo) {
	// Without the marker, the next run will hit the corrupt block again.
	if f, err := d.fs.Create(d.fs.PathJoin(d.dir, corruptMarkerFile), vfs.WriteCategoryUnspecified); err == nil {
		_ = f.Close()
	}

	if d.fatalErr.CompareAndSwap(nil, &errStoreFailed) {
		d.log.Error("no more usage records will be stored until a restart", "error", info.Details)
	}
}

// A nonRecyclingCleaner deletes obsolete files. By default Pebble recycles its logs, which would
// leave delivered records on disk. It does not recycle if the cleaner has the marker method of
// ArchiveCleaner.
type nonRecyclingCleaner struct {
	pebble.DeleteCleaner
	archiveMarker
}

type archiveMarker struct{ pebble.ArchiveCleaner } // nested, so that only the marker method is promoted

// Err returns the error that made the store fail, or nil.
func (d *database) Err() error {
	if errPtr := d.fatalErr.Load(); errPtr != nil {
		return *errPtr
	}

	return nil
}

// checkSpace returns ErrNoSpace if less than minFreeBytes is available. Opening the store also
// needs space. Every query waits for this check, so a disk with ample space is examined only once a
// second.
func (d *database) checkSpace() error {
	if checkedAt := d.ampleSpaceSeenAt.Load(); checkedAt != nil && time.Since(*checkedAt) < time.Second {
		return nil
	}

	switch usage, err := d.fs.GetDiskUsage(d.dir); {
	case err != nil:
	case usage.AvailBytes < minFreeBytes:
		return ErrNoSpace
	case usage.AvailBytes >= 2*minFreeBytes:
		d.ampleSpaceSeenAt.Store(new(time.Now()))
	}

	return nil
}

// commit writes a batch. It uses a new goroutine, because pebbledb.Logger.Fatalf exits the writing
// goroutine when the disk fails.
func (d *database) commit(opts *pebble.WriteOptions, fill func(*pebble.Batch) error) error {
	if err := d.Err(); err != nil {
		return err
	}

	errCh := make(chan error, 1)
	go func() {
		err := errStoreFailed
		defer func() { errCh <- err }()

		b := d.db.NewBatch()
		if err = fill(b); err != nil {
			_ = b.Close()
			return
		}

		err = errStoreFailed // until Commit returns
		err = b.Commit(opts)
	}()

	return <-errCh
}

func (d *database) close() error {
	if d.Err() != nil {
		return nil // Close might hang, and the node is stopping
	}

	return d.db.Close()
}

// sync makes all earlier commits durable. Concurrent calls share one sync of the disk.
func (d *database) sync() error {
	return d.commit(pebble.Sync, func(b *pebble.Batch) error { return b.LogData(nil, nil) })
}

// scan calls f with the keys in [lower, upper) and their values until f returns false. The key and
// the value are valid only during the call.
func (d *database) scan(lower, upper []byte, f func(key, value []byte) bool) error {
	if err := d.Err(); err != nil {
		return err
	}

	iter, err := d.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}

	for ok := iter.First(); ok && f(iter.Key(), iter.Value()); {
		ok = iter.Next()
	}

	return iter.Close()
}

// newPebbleLogger returns a logger whose fatal messages mark the store as failed, but do not stop the node.
func (d *database) newPebbleLogger() pebbledb.Logger {
	return pebbledb.Logger{
		OnError: func(detail string) { d.log.Error("error in the record store", "detail", detail) },
		OnFatal: func(cause error) {
			err := fmt.Errorf("%w: %w", errStoreFailed, cause)
			if d.fatalErr.CompareAndSwap(nil, &err) {
				d.log.Error("no more usage records will be stored until a restart", "error", err)
			}
		},
	}
}
