package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

const (
	current = "CURRENT"
	first   = 1 // number of the first database
)

// Config configures a Store. Dir, Cluster and Logger are required.
type Config struct {
	FS      vfs.FS // nil: Disk
	Dir     string // contains CURRENT and the databases; created if missing
	Cluster trust.Digest
	Logger  *slog.Logger
	// block cache size in bytes, at least pebbledb.LeastCache; 0: a quarter of Go's memory limit,
	// or 192 MiB without one
	Cache int64
	// encrypt the databases and checkpoints; nil: plain. Archives are always plain.
	Keys *atrest.Keys

	Small bool // halves the memtables and lowers those 192 MiB to 80, for a process that must fit 512 MB

	CompactionDelay time.Duration // from opening a database until its compactions start

	// Fatal is called when a failed commit or sync leaves the disk in an unknown state. It must not
	// return. If it does, the calling goroutine exits. The default panics.
	Fatal func(error)

	// Background, if set, is called for each failed flush or compaction. It must not block.
	Background func(error)

	// Damaged, if set, is called when a read or a compaction finds a corrupt file. It must not
	// block. The read also returns an error.
	Damaged func(error)
}

// Files describes how the databases below Dir are stored.
func (c Config) Files() cryptfs.Database {
	return cryptfs.Database{BaseFS: c.FS, Keys: c.Keys, Name: "state"}
}

// A Store is the state of one node. Commit, Install and Restore must be called by one goroutine at
// a time (Raft's state machine goroutine); View, Checkpoint and Sync may be called by any.
type Store struct {
	cfg   Config // its FS encrypts
	files cryptfs.Database

	mu     sync.Mutex
	db     *handle // the current database
	number uint64  // of db's directory
	closed bool

	restored    int
	checkpoints int // number of checkpoints created

	durable    atomic.Uint64 // see Durable
	checksumMu sync.Mutex    // held while CHECKSUMS is written

	watched vfs.FS    // cfg.FS with reports of slow operations
	unwatch io.Closer // stops those reports

	problems problemCollector

	frozen *frozenFS // nil unless OpenReadOnly made the Store
}

// Open opens the database that CURRENT names or creates an empty one. It removes leftovers of a
// crash. Corruption is a disk.DamagedError. Keys that do not fit satisfy cryptfs.IsMismatch and
// change nothing.
func Open(cfg Config) (*Store, error) {
	s := newStore(cfg)
	if err := s.load(); err != nil {
		s.unwatch.Close()
		return nil, err
	}

	return s, nil
}

func newStore(cfg Config) *Store {
	if cfg.FS == nil {
		cfg.FS = Disk
	}

	if cfg.Fatal == nil {
		cfg.Fatal = func(err error) { panic(err) }
	}

	files := cfg.Files()
	cfg.FS = files.FS()
	s := &Store{cfg: cfg, files: files}
	s.watched, s.unwatch = vfs.WithDiskHealthChecks(cfg.FS, slowDisk, nil, s.diskSlow)
	return s
}

func (s *Store) load() error {
	cfg := &s.cfg
	if err := MakeDir(cfg.FS, cfg.Dir); err != nil {
		return fmt.Errorf("creating the state directory %s: %w", cfg.Dir, err)
	}

	number, err := s.readPointer()
	if err != nil {
		return fmt.Errorf("opening the state in %s: %w", cfg.Dir, err)
	}

	fresh := number == 0
	if fresh {
		number = first
		if err := s.create(); err != nil {
			return fmt.Errorf("creating the state in %s: %w", cfg.Dir, err)
		}
	}

	if err := s.files.CheckKeys(s.path(number)); err != nil {
		return err
	}

	db, err := openDB(s, number, !fresh)
	if err != nil {
		return fmt.Errorf("opening the state in %s: %w", s.path(number), err)
	}

	s.db = db
	s.number = number
	if err := s.finishOpen(fresh); err != nil {
		db.release()
		return fmt.Errorf("opening the state in %s: %w", cfg.Dir, err)
	}

	return nil
}

// finishOpen makes the opened database durable and removes all others.
func (s *Store) finishOpen(fresh bool) error {
	if fresh {
		// CURRENT may be missing only after a crash during the very first start.
		index, _, err := s.Applied()
		if err != nil {
			return err
		}

		if index != 0 {
			return disk.NewCorruptionError(
				s.cfg.FS.PathJoin(s.cfg.Dir, current),
				fmt.Errorf("it is missing, but a database at entry %d exists", index),
			)
		}
	}

	// CURRENT must be durable before old databases are removed
	if err := syncDirAndParent(s.cfg.FS, s.cfg.Dir); err != nil {
		return err
	}

	if err := s.Sync(); err != nil {
		return err
	}

	if fresh {
		if err := s.writePointer(s.number); err != nil {
			return err
		}
	}

	return s.sweep(s.number)
}

// create creates the first database; CURRENT is written once it is open. No other function creates
// a database, so an empty one never replaces a lost one. Without CURRENT, only the first database
// may exist.
func (s *Store) create() error {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}

	made := false
	for _, name := range names {
		number, err := strconv.ParseUint(name, 10, 64)
		if err == nil && number != first {
			return disk.NewCorruptionError(
				s.cfg.FS.PathJoin(s.cfg.Dir, current),
				fmt.Errorf("it is missing, but database %s exists", name),
			)
		}

		made = made || err == nil
	}

	if !made {
		unfinished := s.cfg.FS.PathJoin(s.cfg.Dir, "creating") // Pebble cannot open one that a crash left unfinished
		if err := s.cfg.FS.RemoveAll(unfinished); err != nil {
			return err
		}

		db, err := pebble.Open(unfinished, optionsOf(s))
		if err != nil {
			return err
		}

		if err := db.Close(); err != nil {
			return err
		}

		if err := MoveDir(s.cfg.FS, unfinished, s.path(first)); err != nil {
			return err
		}
	}

	return nil
}

// Sync makes all earlier commits durable and records their checksums. It also adapts look-ups to
// the size that the state has reached. It is safe for concurrent use.
func (s *Store) Sync() error {
	v, err := s.View()
	if err != nil {
		return err
	}
	defer v.Close()

	index, _, err := v.Applied()
	if err != nil {
		return err
	}

	if err := dbOf(v.handle).LogData(nil, pebble.Sync); err != nil {
		return fmt.Errorf("syncing the state: %w", err)
	}

	if err := s.recordChecksums(false); err != nil {
		return err
	}

	if err := v.handle.chooseLookups(); err != nil {
		return err
	}

	for {
		was := s.durable.Load()
		if index <= was || s.durable.CompareAndSwap(was, index) {
			return nil
		}
	}
}

// Keys returns Config.Keys.
func (s *Store) Keys() *atrest.Keys { return s.cfg.Keys }

// Durable returns the last entry known to be on disk. The Raft log must not be truncated beyond it.
func (s *Store) Durable() uint64 { return s.durable.Load() }

// Close does not wait for readers: the database closes with the last View. Close is idempotent.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}

	s.closed = true
	db := s.db
	s.mu.Unlock()
	defer s.unwatch.Close()

	if err := db.release(); err != nil {
		return err
	}

	if db.users.Load() > 0 || s.frozen != nil {
		return nil // a reader keeps the database open, so it may still change
	}

	return s.recordChecksums(true)
}

// Applied returns the index and term of the last entry whose effect is in the database; zeros for none.
func (s *Store) Applied() (index, term uint64, err error) {
	v, err := s.View()
	if err != nil {
		return 0, 0, err
	}
	defer v.Close()

	return v.Applied()
}

// NewBatch returns a batch whose reads see its own writes on top of the database.
func (s *Store) NewBatch() *Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Batch{store: s, b: dbOf(s.db).NewIndexedBatch()}
}

// openDB opens one database. If verify is set, it compares the checksums and reports a missing or
// unreadable database as damaged.
func openDB(s *Store, number uint64, verify bool) (_ *handle, err error) {
	path := s.path(number)
	defer func() {
		if p := recover(); p != nil { // Pebble panics on some corrupt files
			err = disk.NewCorruptionError(path, fmt.Errorf("opening it: %v", p))
		}
	}()

	if verify {
		if err := s.verifyChecksums(number); err != nil {
			return nil, err
		}
	}

	o := optionsOf(s)
	cache := max(cmp.Or(s.cfg.Cache, defaultCache(s.cfg.Small)), pebbledb.MinCacheSize(o.MemTableSize))
	o.Cache = pebble.NewCache(cache)
	defer o.Cache.Unref() // the database has its own reference

	var db *pebble.DB
	o.ErrorIfNotExists = true // see create
	if err = checkGaps(s, path); err == nil {
		db, err = pebbledb.Open(path, o, s.cfg.CompactionDelay)
	}

	if err != nil && verify && !isSystemError(err) && !disk.IsCorrupt(err) {
		err = disk.NewCorruptionError(path, err)
	}

	if err != nil {
		return nil, err
	}

	return newHandle(db, filterRoom(cache, o.MemTableSize))
}

// isSystemError reports whether err is due to the environment, such as a lock, a full disk or
// permissions. A missing file is damage instead.
func isSystemError(err error) bool {
	var number syscall.Errno
	return (errors.As(err, &number) && number != syscall.ENOENT) || strings.Contains(err.Error(), "lock held")
}

func (s *Store) path(number uint64) string {
	return s.cfg.FS.PathJoin(s.cfg.Dir, directory(number))
}

func directory(number uint64) string { return fmt.Sprintf("%06d", number) }

func (s *Store) readPointer() (uint64, error) {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return 0, err
	}

	if !slices.Contains(names, current) {
		return 0, nil
	}

	path := s.cfg.FS.PathJoin(s.cfg.Dir, current)
	b, err := ReadChecked(s.cfg.FS, path, 64)
	if err != nil {
		return 0, err
	}

	number, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil || number == 0 {
		return 0, disk.NewCorruptionError(path, fmt.Errorf("%q is not a directory number", b))
	}

	return number, nil
}

func (s *Store) writePointer(number uint64) error {
	return WriteChecked(s.cfg.FS, s.cfg.Dir, current, []byte(directory(number)))
}

// sweep removes databases that CURRENT does not name, checkpoints and half-written files.
func (s *Store) sweep(keep uint64) error {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}

	for _, name := range names {
		if name == current || name == checksumFile || name == directory(keep) {
			continue
		}

		if err := s.cfg.FS.RemoveAll(s.cfg.FS.PathJoin(s.cfg.Dir, name)); err != nil {
			return err
		}
	}

	return nil
}

// logger forwards Pebble's messages and replaces its Fatalf, which would exit the process.
type logger struct {
	log   *slog.Logger
	fatal func(error)
}

func (l logger) Infof(format string, args ...any) {
	l.log.Debug("state database", "detail", fmt.Sprintf(format, args...))
}

func (l logger) Errorf(format string, args ...any) {
	l.log.Error("state database", "detail", fmt.Sprintf(format, args...))
}

func (l logger) Fatalf(format string, args ...any) {
	l.fatal(fmt.Errorf("writing the state: %w", errorOf(format, args)))
	runtime.Goexit() // Pebble relies on Fatalf not returning
}

// errorOf formats a message and wraps the first error among its arguments, so that callers can
// distinguish a full disk from a failing one.
func errorOf(format string, args []any) error {
	text := fmt.Sprintf(format, args...)
	for _, a := range args {
		if err, ok := a.(error); ok {
			return fmt.Errorf("%s: %w", strings.TrimSuffix(strings.TrimSuffix(text, err.Error()), ": "), err)
		}
	}

	return errors.New(text)
}

// Lock prevents the Store in dir from being opened until the lock is closed. It fails if the Store
// is open or does not exist.
func Lock(fs vfs.FS, dir string) (io.Closer, error) {
	s := &Store{cfg: Config{FS: fs, Dir: dir}}
	number, err := s.readPointer()
	if err != nil {
		return nil, fmt.Errorf("locking the state in %s: %w", dir, err)
	}

	if number == 0 {
		return nil, fmt.Errorf("locking the state in %s: there is none", dir)
	}

	l, err := pebble.LockDirectory(s.path(number), fs)
	if err != nil {
		return nil, fmt.Errorf("locking the state in %s: %w", dir, err)
	}

	return l, nil
}
