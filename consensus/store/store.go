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

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/disk"
	"github.com/hutong-project/hutong/trust"
)

const (
	current = "CURRENT"
	first   = 1 // number of the first database
)

// The size of Pebble's block cache where none is configured. Filters and indexes of 10 million events take about 30 MiB of it; all blocks of
// 1 million events take 130 MiB, and a block that is not there costs ten times what the rest of a look-up does. Of a large state the filters
// and indexes must have room: each look-up needs them.
const (
	minCache     = 192 << 20
	stateByCache = 16 // bytes of the state, as it is when it is opened, for each of the cache
)

// Config says where a Store lives. All fields but FS, Cache and Fatal are needed.
type Config struct {
	FS      vfs.FS // nil: Disk
	Dir     string // holds CURRENT and the databases; created where missing
	Cluster trust.Digest
	Logger  *slog.Logger
	Cache   int64 // bytes of Pebble's block cache, which fills with what is read; 0: 192 MiB, or a 16th of a state above 3 GiB

	// Fatal is called when the disk's state is unknown: a commit or a sync failed. It must not return; where it
	// does, the calling goroutine ends. nil: panic.
	Fatal func(error)

	// Background is told of each flush or compaction that failed, and must not wait; nil: nobody is.
	Background func(error)

	// Damaged is told of a file that is not what was written into it, as soon as a read or a compaction comes upon it,
	// and must not wait; nil: nobody is. The read returns an error all the same.
	Damaged func(error)
}

// A Store is the state of one node. Commit, Adopt and Restore must be called by one goroutine at a time (Raft's state
// machine goroutine); View, Checkpoint and Sync may be called by any.
type Store struct {
	cfg Config

	mu     sync.Mutex
	db     *handle // what new views read
	number uint64  // of db's directory
	closed bool

	restored    int
	checkpoints int // folders made by Checkpoint so far

	durable atomic.Uint64 // see Durable
	sealing sync.Mutex    // held while SEAL is written

	watched vfs.FS    // cfg.FS, as Pebble uses it: slow operations are reported
	unwatch io.Closer // ends that

	troubles troubles
}

// Open opens the database that CURRENT names, or creates an empty one, and removes what a crash left beside it. The
// error is a disk.DamagedError where files are not what was written.
func Open(cfg Config) (*Store, error) {
	if cfg.FS == nil {
		cfg.FS = Disk
	}
	if cfg.Fatal == nil {
		cfg.Fatal = func(err error) { panic(err) }
	}
	s := &Store{cfg: cfg}
	s.watched, s.unwatch = vfs.WithDiskHealthChecks(cfg.FS, slowDisk, nil, s.diskSlow)
	if err := s.load(); err != nil {
		s.unwatch.Close()
		return nil, err
	}
	return s, nil
}

func (s *Store) load() error {
	cfg := &s.cfg
	if err := MakeDir(cfg.FS, cfg.Dir); err != nil {
		return fmt.Errorf("making the folder of the state, %s: %w", cfg.Dir, err)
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
	db, err := s.open(number, !fresh)
	if err != nil {
		return fmt.Errorf("opening the state in %s: %w", s.path(number), err)
	}
	s.db, s.number = newHandle(db), number
	if err := s.finishOpen(fresh); err != nil {
		db.Close()
		return fmt.Errorf("opening the state in %s: %w", cfg.Dir, err)
	}
	return nil
}

// settle makes what was opened durable and the only thing there.
func (s *Store) finishOpen(fresh bool) error {
	if fresh {
		// Without a pointer there can only be what a crash left of the very first start.
		index, _, err := s.Applied()
		if err != nil {
			return err
		}
		if index != 0 {
			return disk.Damaged(s.cfg.FS.PathJoin(s.cfg.Dir, current), fmt.Errorf("it is missing beside a database at entry %d", index))
		}
	}
	if err := syncDirAndParent(s.cfg.FS, s.cfg.Dir); err != nil { // CURRENT lasts before what it no longer names is removed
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

// create makes the first database; CURRENT follows when it is open. A database that CURRENT names and that is not there
// was lost: an empty one must not take its place, so only create makes one. Without CURRENT there is at most the first.
func (s *Store) create() error {
	names, err := s.cfg.FS.List(s.cfg.Dir)
	if err != nil {
		return err
	}
	made := false
	for _, name := range names {
		number, err := strconv.ParseUint(name, 10, 64)
		if err == nil && number != first {
			return disk.Damaged(s.cfg.FS.PathJoin(s.cfg.Dir, current), fmt.Errorf("it is missing beside database %s", name))
		}
		made = made || err == nil
	}
	if !made {
		unfinished := s.cfg.FS.PathJoin(s.cfg.Dir, "creating") // Pebble cannot open one that a crash left unfinished
		if err := s.cfg.FS.RemoveAll(unfinished); err != nil {
			return err
		}
		db, err := pebble.Open(unfinished, s.options())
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

// Sync makes all that was committed before the call durable, and seals it. It may be called by any goroutine.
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
	if err := v.handle.db.LogData(nil, pebble.Sync); err != nil {
		return fmt.Errorf("syncing the state: %w", err)
	}
	if err := s.seal(false); err != nil {
		return err
	}
	for {
		was := s.durable.Load()
		if index <= was || s.durable.CompareAndSwap(was, index) {
			return nil
		}
	}
}

// Durable returns the last entry whose effect is known to be on the disk. The Raft log must not be cut beyond it.
func (s *Store) Durable() uint64 { return s.durable.Load() }

// Close waits for no reader: the database is closed when the last View is released. A second call does nothing.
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
	if db.users.Load() > 0 {
		return nil // a reader holds it open: what it writes until then is not sealed
	}
	return s.seal(true)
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

// NewBatch returns a batch that reads its own writes and, below them, the database.
func (s *Store) NewBatch() *Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Batch{store: s, b: s.db.db.NewIndexedBatch()}
}

func (s *Store) options() *pebble.Options {
	fs := &dirSyncFS{s.watched, s.cfg.Fatal} // a pointer: Pebble compares file systems when it takes a table in
	o := &pebble.Options{
		FS:                 fs,
		Comparer:           comparer,
		CacheSize:          cmp.Or(s.cfg.Cache, minCache),
		FormatMajorVersion: formatMajorVersion,
		Logger:             logger{s.cfg.Logger, s.cfg.Fatal},
		MemTableSize:       16 << 20,
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBits)
		o.Levels[i].FilterType = pebble.TableFilter
	}
	o.EventListener = s.listener()
	return o
}

// filterBits is the size of the filters, by key. By Pebble's documentation a filter of 10 bits does not see of about one absent key in a
// hundred that it is absent, which costs a read: that many would show at the 99th percentile of look-ups.
const filterBits = 16

// formatMajorVersion is Pebble's on-disk version. It is raised only in a release that follows one which can read
// the higher version everywhere, as there is no way back.
const formatMajorVersion = pebble.FormatTableFormatV6

// size returns how many bytes the files in a folder have, as far as that can be told.
func (s *Store) size(path string) (total int64) {
	names, err := s.cfg.FS.List(path)
	if err != nil {
		return 0
	}
	for _, name := range names {
		if info, err := s.cfg.FS.Stat(s.cfg.FS.PathJoin(path, name)); err == nil {
			total += info.Size()
		}
	}
	return total
}

// open opens one database. sealed: what CURRENT names, which is damaged where it is missing.
func (s *Store) open(number uint64, sealed bool) (db *pebble.DB, err error) {
	path := s.path(number)
	defer func() {
		if p := recover(); p != nil { // Pebble expects of some files that they are sound
			db, err = nil, disk.Damaged(path, fmt.Errorf("opening it: %v", p))
		}
	}()
	if sealed {
		if err := s.checkSeal(number); err != nil {
			return nil, err
		}
	}
	o := s.options()
	if s.cfg.Cache == 0 {
		o.CacheSize = max(minCache, s.size(path)/stateByCache)
	}
	o.ErrorIfNotExists = true // only create makes one
	db, err = pebble.Open(path, o)
	if err != nil && sealed && !isSystemError(err) {
		err = disk.Damaged(path, err)
	}
	return db, err
}

// operating reports whether a database was not opened for a reason that lies in the operating system: in use, no room, no
// permission. A file that is missing is not one.
func isSystemError(err error) bool {
	var number syscall.Errno
	return errors.As(err, &number) && number != syscall.ENOENT || strings.Contains(err.Error(), "lock held")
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
		return 0, disk.Damaged(path, fmt.Errorf("%q is no directory number", b))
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
		if name == current || name == sealFile || name == directory(keep) {
			continue
		}
		if err := s.cfg.FS.RemoveAll(s.cfg.FS.PathJoin(s.cfg.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// logger passes Pebble's messages on. Pebble ends the process from Fatalf unless told otherwise.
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

// errorOf returns a message's text as an error that wraps the errors among its arguments: a full disk must be told
// from a failing one.
func errorOf(format string, args []any) error {
	text := fmt.Sprintf(format, args...)
	for _, a := range args {
		if err, ok := a.(error); ok {
			return fmt.Errorf("%s: %w", strings.TrimSuffix(strings.TrimSuffix(text, err.Error()), ": "), err)
		}
	}
	return errors.New(text)
}

// Lock keeps a Store from being opened in a folder that holds one, until the lock is closed. It fails where one is open.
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
