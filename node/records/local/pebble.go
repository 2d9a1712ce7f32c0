package local

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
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
	// minFree is the disk space left to the registry, which stops the node when the disk is full.
	minFree = 256 << 20

	// Records are written often, in random order, and rarely read. Large memtables and late
	// compaction cost less than half of Pebble's defaults.
	memTableSize   = 16 << 20
	mergeFrom      = 16
	stopWritesFrom = 64
	baseSize       = 256 << 20
)

var (
	// ErrNoSpace is returned when only the space for the registry is left.
	ErrNoSpace = errors.New("too little disk space for records")
	errBroken  = errors.New("the record store failed")
)

// A database is a Pebble database whose failure does not stop the node. It may be used concurrently.
type database struct {
	fs     vfs.FS
	tables vfs.FS // fs with encryption
	dir    string
	db     *pebble.DB
	log    *slog.Logger
	broken atomic.Pointer[error]     // Pebble's fatal error; once it is set, db must not be used
	roomy  atomic.Pointer[time.Time] // when the disk last had twice minFree
}

// openDatabase opens the database in dir. It moves a damaged one aside, replacing any earlier
// damaged copy. On other errors it returns a broken store.
func openDatabase(files cryptfs.Database, dir string, log *slog.Logger) *database {
	fs := files.BaseFS
	s := &database{fs: fs, tables: files.FS(), dir: dir, log: log}
	err := errors.Join(fs.MkdirAll(dir, 0o700), s.checkSpace(), files.CheckKeys(dir))
	if _, intact := fs.Stat(fs.PathJoin(dir, damagedFile)); err == nil && intact == nil {
		err = errBroken
	} else if err == nil {
		err = s.open()
	}

	if err != nil && !isSystemError(err) && !cryptfs.IsKeyMismatch(err) {
		if s.db != nil { // it met the damage right after opening
			_ = s.db.Close()
		}

		damaged := dir + DamagedSuffix
		log.Error("the record store is damaged; moving it aside and starting a new one",
			"moved_to", fs.PathBase(damaged), "error", err)
		s.broken.Store(nil)
		err = errors.Join(fs.RemoveAll(damaged), fs.Rename(dir, damaged), fs.MkdirAll(dir, 0o700), s.open())
	}

	if err != nil {
		log.Error("cannot open the record store; no records of use are kept until a restart", "error", err)
		s.broken.Store(&err)
	}

	return s
}

// isSystemError reports whether opening failed because of a lock, disk space or permissions. A
// missing file counts as damage.
func isSystemError(err error) bool {
	var number syscall.Errno
	return errors.Is(err, ErrNoSpace) ||
		(errors.As(err, &number) && number != syscall.ENOENT) ||
		strings.Contains(err.Error(), "lock held")
}

func (s *database) open() (err error) {
	ended := make(chan struct{})
	go func() { // logger.Fatalf exits the goroutine
		defer close(ended)
		defer func() {
			if p := recover(); p != nil { // Pebble panics on some damaged files
				err = fmt.Errorf("opening it: %v", p)
			}
		}()
		s.db, err = pebbledb.Open(s.dir, &pebble.Options{
			FS:                    s.tables,
			CacheSize:             pebbledb.MinCacheSize(memTableSize),
			FormatMajorVersion:    pebbledb.Format,
			Logger:                logger{s},
			MemTableSize:          memTableSize,
			L0CompactionThreshold: mergeFrom,
			L0StopWritesThreshold: stopWritesFrom,
			LBaseMaxBytes:         baseSize,
			Cleaner:               cleaner{},
			EventListener:         &pebble.EventListener{DataCorruption: s.corrupted},
		}, 0)
	}()

	<-ended
	return errors.Join(err, s.Err())
}

// damagedFile tells the next start to move the database aside.
const damagedFile = "DAMAGED"

// corrupted gives the database up. Pebble can neither skip nor compact a damaged block, so
// deliveries and cleanups would stop there.
func (s *database) corrupted(info pebble.DataCorruptionInfo) {
	// or else the next run meets the block
	if f, err := s.fs.Create(s.fs.PathJoin(s.dir, damagedFile), vfs.WriteCategoryUnspecified); err == nil {
		_ = f.Close()
	}

	if s.broken.CompareAndSwap(nil, &errBroken) {
		s.log.Error("no more records of use are kept until a restart", "error", info.Details)
	}
}

// A cleaner deletes obsolete files. By default Pebble recycles its logs, which would leave
// delivered records on disk. It does not recycle if the cleaner has the marker method of
// ArchiveCleaner.
type cleaner struct {
	pebble.DeleteCleaner
	needsContents
}

type needsContents struct{ pebble.ArchiveCleaner } // nested, so that only the marker method is promoted

// Err returns why the store is broken, or nil.
func (s *database) Err() error {
	if why := s.broken.Load(); why != nil {
		return *why
	}

	return nil
}

// checkSpace returns ErrNoSpace if less than minFree is available. Opening the store also needs
// space. Every query waits for this check, so a roomy disk is examined only once a second.
func (s *database) checkSpace() error {
	if last := s.roomy.Load(); last != nil && time.Since(*last) < time.Second {
		return nil
	}

	switch usage, err := s.fs.GetDiskUsage(s.dir); {
	case err != nil:
	case usage.AvailBytes < minFree:
		return ErrNoSpace
	case usage.AvailBytes >= 2*minFree:
		s.roomy.Store(new(time.Now()))
	}

	return nil
}

// commit writes a batch. It uses a new goroutine, because logger.Fatalf exits the writing goroutine
// when the disk fails.
func (s *database) commit(how *pebble.WriteOptions, fill func(*pebble.Batch) error) error {
	if err := s.Err(); err != nil {
		return err
	}

	ended := make(chan error, 1)
	go func() {
		err := errBroken
		defer func() { ended <- err }()

		b := s.db.NewBatch()
		if err = fill(b); err != nil {
			_ = b.Close()
			return
		}

		err = errBroken // until Commit returns
		err = b.Commit(how)
	}()

	return <-ended
}

func (s *database) close() error {
	if s.Err() != nil {
		return nil // Close might hang, and the node is stopping
	}

	return s.db.Close()
}

// sync makes all earlier commits durable. Concurrent calls share one sync of the disk.
func (s *database) sync() error {
	return s.commit(pebble.Sync, func(b *pebble.Batch) error { return b.LogData(nil, nil) })
}

// scan calls f with the keys in [lower, upper) and their values until it returns false. Both are
// valid only during the call.
func (s *database) scan(lower, upper []byte, f func(key, value []byte) bool) error {
	if err := s.Err(); err != nil {
		return err
	}

	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}

	for ok := it.First(); ok && f(it.Key(), it.Value()); {
		ok = it.Next()
	}

	return it.Close()
}

// A logger forwards Pebble's messages. A fatal one marks the store as broken but does not stop the
// node.
type logger struct{ s *database }

func (l logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.s.log.Error("error in the record store", "detail", fmt.Sprintf(format, args...))
}

func (l logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("%w: %s", errBroken, fmt.Sprintf(format, args...))
	for _, a := range args {
		if cause, ok := a.(error); ok { // keep the cause to distinguish a full disk from damage
			err = fmt.Errorf("%w: %w", errBroken, cause)
		}
	}

	if l.s.broken.CompareAndSwap(nil, &err) {
		l.s.log.Error("no more records of use are kept until a restart", "error", err)
	}

	runtime.Goexit() // Pebble relies on Fatalf not returning
}
