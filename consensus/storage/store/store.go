package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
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
	currentFile   = "CURRENT"
	firstDBNumber = 1
)

// Config configures a Store. Dir, Cluster and Logger are required.
type Config struct {
	FS      vfs.FS // defaults to DiskFS
	Dir     string // contains CURRENT and the databases; created if missing
	Cluster trust.Digest
	Logger  *slog.Logger
	// CacheBytes is the size of the block cache in bytes, at least pebbledb.MinCacheSize. Zero
	// selects a quarter of Go's memory limit, or 192 MiB if there is no limit.
	CacheBytes int64
	// Keys encrypt the databases and checkpoints. Nil disables encryption. Archives are never
	// encrypted.
	Keys *atrest.Keys

	// LowMemory halves the memtables and lowers the default cache of 192 MiB to 80 MiB, for a
	// process that must fit into 512 MB.
	LowMemory bool

	CompactionDelay time.Duration // from opening a database until its compactions start

	// OnFatal is called when a failed commit or sync leaves the disk in an unknown state. It must
	// not return. If it does, the calling goroutine exits. The default panics.
	OnFatal func(error)

	// OnBackgroundError, if set, is called for each failed flush or compaction. It must not block.
	OnBackgroundError func(error)

	// OnCorruption, if set, is called when a read or a compaction finds a corrupt file, and by
	// ReportReadFailure. It must not block. The read also returns an error.
	OnCorruption func(error)
}

// CryptDatabase describes how the databases below Dir are stored.
func (c Config) CryptDatabase() cryptfs.Database {
	return cryptfs.Database{BaseFS: c.FS, Keys: c.Keys, Name: "state"}
}

// A Store is the state of one node. Commit, Install and Restore must be called by one goroutine at
// a time (Raft's state machine goroutine); View, Checkpoint and Sync may be called by any.
type Store struct {
	cfg           Config // its FS encrypts
	cryptDatabase cryptfs.Database

	mu       sync.Mutex
	db       *dbHandle // the current database
	dbNumber uint64    // of db's directory
	closed   bool

	restoreCount    int
	checkpointCount int // number of checkpoints created

	durableIndex atomic.Uint64
	checksumMu   sync.Mutex // held while CHECKSUMS is written

	monitoredFS   vfs.FS    // cfg.FS with reports of slow operations
	monitorCloser io.Closer // stops those reports

	problems problemCollector

	frozenFS *frozenFS // nil unless OpenReadOnly made the Store
}

// Open opens the database that CURRENT names or creates an empty one. It removes leftovers of a
// crash. Corruption is a disk.CorruptionError. If the keys do not match, the error satisfies
// cryptfs.IsKeyMismatch and nothing is changed.
func Open(cfg Config) (*Store, error) {
	s := newStore(cfg)
	if err := s.load(); err != nil {
		_ = s.monitorCloser.Close()
		return nil, err
	}

	return s, nil
}

func newStore(cfg Config) *Store {
	if cfg.FS == nil {
		cfg.FS = DiskFS
	}

	if cfg.OnFatal == nil {
		cfg.OnFatal = func(err error) { panic(err) }
	}

	cryptDatabase := cfg.CryptDatabase()
	cfg.FS = cryptDatabase.FS()
	s := &Store{cfg: cfg, cryptDatabase: cryptDatabase}
	s.monitoredFS, s.monitorCloser = vfs.WithDiskHealthChecks(cfg.FS, slowDiskThreshold, nil, s.reportSlowDisk)
	return s
}

func (s *Store) load() error {
	cfg := &s.cfg
	if err := MakeDir(cfg.FS, cfg.Dir); err != nil {
		return fmt.Errorf("creating the state directory %s: %w", cfg.Dir, err)
	}

	dbNumber, err := s.readCurrentDBNumber()
	if err != nil {
		return fmt.Errorf("opening the state in %s: %w", cfg.Dir, err)
	}

	isNew := dbNumber == 0
	if isNew {
		dbNumber = firstDBNumber
		if err := s.createFirstDB(); err != nil {
			return fmt.Errorf("creating the state in %s: %w", cfg.Dir, err)
		}
	}

	if err := s.cryptDatabase.CheckKeys(s.dbPath(dbNumber)); err != nil {
		return err
	}

	db, err := openDB(s, dbNumber, !isNew)
	if err != nil {
		return fmt.Errorf("opening the state in %s: %w", s.dbPath(dbNumber), err)
	}

	s.db = db
	s.dbNumber = dbNumber
	if err := s.finishOpen(isNew); err != nil {
		_ = db.release()
		return fmt.Errorf("opening the state in %s: %w", cfg.Dir, err)
	}

	return nil
}

// finishOpen makes the opened database durable and removes all others.
func (s *Store) finishOpen(isNew bool) error {
	if isNew {
		// CURRENT may be missing only after a crash during the very first start.
		index, _, err := s.LastApplied()
		if err != nil {
			return err
		}

		if index != 0 {
			return disk.NewCorruptionError(
				s.cfg.FS.PathJoin(s.cfg.Dir, currentFile),
				fmt.Errorf("the file is missing, but a database at entry %d exists", index),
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

	if isNew {
		if err := s.writeCurrentDBNumber(s.dbNumber); err != nil {
			return err
		}
	}

	return s.removeLeftovers(s.dbNumber)
}

// createFirstDB creates the first database; CURRENT is written once it is open. No other function
// creates a database, so an empty one never replaces a lost one. Without CURRENT, only the first
// database may exist.
func (s *Store) createFirstDB() error {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}

	exists := false
	for _, name := range names {
		number, err := strconv.ParseUint(name, 10, 64)
		if err != nil {
			continue // not a database
		}

		if number != firstDBNumber {
			return disk.NewCorruptionError(
				s.cfg.FS.PathJoin(s.cfg.Dir, currentFile),
				fmt.Errorf("the file is missing, but database %s exists", name),
			)
		}

		exists = true
	}

	if !exists {
		// Pebble cannot open a database that a crash left unfinished.
		tmpDir := s.cfg.FS.PathJoin(s.cfg.Dir, "creating")
		if err := s.cfg.FS.RemoveAll(tmpDir); err != nil {
			return err
		}

		db, err := pebble.Open(tmpDir, newPebbleOptions(s))
		if err != nil {
			return err
		}

		if err := db.Close(); err != nil {
			return err
		}

		if err := MoveDir(s.cfg.FS, tmpDir, s.dbPath(firstDBNumber)); err != nil {
			return err
		}
	}

	return nil
}

// Sync makes all earlier commits durable and records their checksums. It also adapts lookups to the
// size that the state has reached. It is safe for concurrent use.
func (s *Store) Sync() error {
	view, err := s.View()
	if err != nil {
		return err
	}
	defer view.Close()

	index, _, err := view.LastApplied()
	if err != nil {
		return err
	}

	if err := dbOf(view.handle).LogData(nil, pebble.Sync); err != nil {
		return fmt.Errorf("syncing the state: %w", err)
	}

	if err := s.recordChecksums(false); err != nil {
		return err
	}

	if err := view.handle.updateSkipFilters(); err != nil {
		return err
	}

	for {
		oldIndex := s.durableIndex.Load()
		if index <= oldIndex || s.durableIndex.CompareAndSwap(oldIndex, index) {
			return nil
		}
	}
}

// Keys returns Config.Keys.
func (s *Store) Keys() *atrest.Keys { return s.cfg.Keys }

// DurableIndex returns the last entry known to be on disk. The Raft log must not be truncated
// beyond it.
func (s *Store) DurableIndex() uint64 { return s.durableIndex.Load() }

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
	defer s.monitorCloser.Close()

	if err := db.release(); err != nil {
		return err
	}

	if db.refCount.Load() > 0 || s.frozenFS != nil {
		return nil // a reader keeps the database open, so it may still change
	}

	return s.recordChecksums(true)
}

// LastApplied returns the index and term of the last entry whose effect is in the database, or
// zeros if there is none.
func (s *Store) LastApplied() (index, term uint64, err error) {
	v, err := s.View()
	if err != nil {
		return 0, 0, err
	}
	defer v.Close()

	return v.LastApplied()
}

// NewBatch returns a batch whose reads see its own writes on top of the database.
func (s *Store) NewBatch() *Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Batch{store: s, batch: dbOf(s.db).NewIndexedBatch()}
}

// openDB opens one database. If shouldVerify is set, it compares the checksums and reports a
// missing or unreadable database as corrupt.
func openDB(s *Store, dbNumber uint64, shouldVerify bool) (_ *dbHandle, err error) {
	path := s.dbPath(dbNumber)
	defer func() {
		if p := recover(); p != nil { // Pebble panics on some corrupt files
			err = disk.NewCorruptionError(path, fmt.Errorf("opening the database: %v", p))
		}
	}()

	if shouldVerify {
		if err := s.verifyChecksums(dbNumber); err != nil {
			return nil, err
		}
	}

	opts := newPebbleOptions(s)
	cacheSize := max(
		cmp.Or(s.cfg.CacheBytes, defaultCacheSize(s.cfg.LowMemory)),
		pebbledb.MinCacheSize(opts.MemTableSize),
	)
	opts.Cache = pebble.NewCache(cacheSize)
	defer opts.Cache.Unref() // the database has its own reference

	opts.ErrorIfNotExists = true // see createFirstDB
	db, err := openWithoutWALGaps(s, path, opts)
	if err != nil && shouldVerify && !isSystemError(err) && !disk.IsCorrupt(err) {
		err = disk.NewCorruptionError(path, err)
	}

	if err != nil {
		return nil, err
	}

	return newDBHandle(db, filterCapacity(cacheSize, opts.MemTableSize))
}

// openWithoutWALGaps opens a database if it passes checkWALGaps.
func openWithoutWALGaps(s *Store, path string, opts *pebble.Options) (*pebble.DB, error) {
	if err := checkWALGaps(s, path); err != nil {
		return nil, err
	}

	return pebbledb.Open(path, opts, s.cfg.CompactionDelay)
}

// isSystemError reports whether err is due to the environment, such as a lock, a full disk or
// permissions. A missing file counts as corruption instead.
func isSystemError(err error) bool {
	var errno syscall.Errno
	return (errors.As(err, &errno) && errno != syscall.ENOENT) || strings.Contains(err.Error(), "lock held")
}

func (s *Store) dbPath(number uint64) string {
	return s.cfg.FS.PathJoin(s.cfg.Dir, dbDirName(number))
}

func dbDirName(number uint64) string { return fmt.Sprintf("%06d", number) }

func (s *Store) readCurrentDBNumber() (uint64, error) {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return 0, err
	}

	if !slices.Contains(names, currentFile) {
		return 0, nil
	}

	path := s.cfg.FS.PathJoin(s.cfg.Dir, currentFile)
	b, err := ReadChecksummed(s.cfg.FS, path, 64)
	if err != nil {
		return 0, err
	}

	number, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil || number == 0 {
		return 0, disk.NewCorruptionError(path, fmt.Errorf("%q is not a directory number", b))
	}

	return number, nil
}

func (s *Store) writeCurrentDBNumber(number uint64) error {
	return WriteChecksummed(s.cfg.FS, s.cfg.Dir, currentFile, []byte(dbDirName(number)))
}

// removeLeftovers removes databases that CURRENT does not name, checkpoints and half-written files.
func (s *Store) removeLeftovers(currentDBNumber uint64) error {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}

	for _, name := range names {
		if name == currentFile || name == checksumFile || name == dbDirName(currentDBNumber) {
			continue
		}

		if err := s.cfg.FS.RemoveAll(s.cfg.FS.PathJoin(s.cfg.Dir, name)); err != nil {
			return err
		}
	}

	return nil
}

func newPebbleLogger(log *slog.Logger, onFatal func(error)) pebbledb.Logger {
	return pebbledb.Logger{
		OnInfo:  func(detail string) { log.Debug("state database", "detail", detail) },
		OnError: func(detail string) { log.Error("state database", "detail", detail) },
		OnFatal: func(err error) { onFatal(fmt.Errorf("writing the state: %w", err)) },
	}
}

// Lock prevents the Store in dir from being opened until the lock is closed. It fails if the Store
// is open or does not exist.
func Lock(fs vfs.FS, dir string) (io.Closer, error) {
	s := &Store{cfg: Config{FS: fs, Dir: dir}}
	number, err := s.readCurrentDBNumber()
	if err != nil {
		return nil, fmt.Errorf("locking the state in %s: %w", dir, err)
	}

	if number == 0 {
		return nil, fmt.Errorf("locking the state in %s: no database exists", dir)
	}

	l, err := pebble.LockDirectory(s.dbPath(number), fs)
	if err != nil {
		return nil, fmt.Errorf("locking the state in %s: %w", dir, err)
	}

	return l, nil
}
