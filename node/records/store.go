package records

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

const (
	// leastFree is the room on the disk below which nothing is written: it is the registry's, which ends the node when
	// there is none.
	leastFree = 256 << 20
	cacheSize = 8 << 20

	// Records are written often, in no order, and read seldom: large tables in memory, which grow as needed, and many
	// files before they are merged, cost less than half of what Pebble's own settings do.
	memTableSize   = 16 << 20
	mergeFrom      = 16
	stopWritesFrom = 64
	baseSize       = 256 << 20
)

var (
	errNoRoom = errors.New("the disk has too little room left for records")
	errBroken = errors.New("the store of the records failed")
)

// A store keeps records in a Pebble database of its own. It may be used concurrently.
type store struct {
	fs     vfs.FS
	dir    string
	db     *pebble.DB
	log    *slog.Logger
	broken atomic.Pointer[error] // why Pebble gave up: nothing is asked of it any more
}

// openStore opens the database in dir. What is damaged is put aside, beside it, in place of what was put there before. A
// store that cannot be opened is broken: the node does without.
func openStore(fs vfs.FS, dir string, log *slog.Logger) *store {
	s := &store{fs: fs, dir: dir, log: log}
	err := errors.Join(fs.MkdirAll(dir, 0o700), s.room())
	if err == nil {
		err = s.open()
	}
	if err != nil && !operating(err) {
		aside := dir + asideSuffix
		log.Error("the records of use are damaged; they are put aside and begun anew", "aside", fs.PathBase(aside), "error", err)
		s.broken.Store(nil)
		err = errors.Join(fs.RemoveAll(aside), fs.Rename(dir, aside), fs.MkdirAll(dir, 0o700), s.open())
	}
	if err != nil {
		log.Error("the records of use cannot be opened; none are kept until the node is started again", "error", err)
		s.broken.Store(&err)
	}
	return s
}

// operating reports whether a database was not opened for a reason that lies in the operating system: in use, no room, no
// permission. A file that is missing is damage.
func operating(err error) bool {
	var number syscall.Errno
	return errors.Is(err, errNoRoom) || errors.As(err, &number) && number != syscall.ENOENT || strings.Contains(err.Error(), "lock held")
}

func (s *store) open() (err error) {
	ended := make(chan struct{})
	go func() { // Pebble ends the goroutine when it gives up
		defer close(ended)
		defer func() {
			if p := recover(); p != nil { // it expects of some files that they are sound
				err = fmt.Errorf("opening it: %v", p)
			}
		}()
		s.db, err = pebble.Open(s.dir, &pebble.Options{
			FS: s.fs, CacheSize: cacheSize, FormatMajorVersion: pebble.FormatTableFormatV6, Logger: logger{s},
			MemTableSize: memTableSize, L0CompactionThreshold: mergeFrom, L0StopWritesThreshold: stopWritesFrom, LBaseMaxBytes: baseSize,
			Cleaner: cleaner{},
			EventListener: &pebble.EventListener{DataCorruption: func(info pebble.DataCorruptionInfo) {
				s.log.Error("a file of the records of use is damaged", "error", info.Details)
			}},
		})
	}()
	<-ended
	return errors.Join(err, s.failure())
}

// A cleaner removes files that are no longer needed. Pebble would write over old logs instead, and leave in them what was
// handed over long ago; it does not for a cleaner that needs their contents, as the one for archives says of itself.
type cleaner struct {
	pebble.DeleteCleaner
	needsContents
}

type needsContents struct{ pebble.ArchiveCleaner } // one level deeper, so that only its mark counts

// failure returns why the store is broken; nil: it is not.
func (s *store) failure() error {
	if why := s.broken.Load(); why != nil {
		return *why
	}
	return nil
}

// room returns errNoRoom where the disk is left to the registry. Opening the store takes room as well.
func (s *store) room() error {
	if usage, err := s.fs.GetDiskUsage(s.dir); err == nil && usage.AvailBytes < leastFree {
		return errNoRoom
	}
	return nil
}

// add writes records, durably and all or none: those that are kept here, and those that wait to be handed over.
func (s *store) add(uses []wire.Use, kept func(home trust.Province) bool) error {
	if len(uses) == 0 {
		return nil
	}
	if err := s.room(); err != nil {
		return err
	}
	slices.SortFunc(uses, func(a, b wire.Use) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
	return s.commit(func(b *pebble.Batch) error {
		for i := range uses {
			u := &uses[i]
			value, err := cbor.Marshal(u)
			if err != nil {
				return err
			}
			key := waitingKey(u)
			if kept(u.Home) {
				key = keptKey(u)
			}
			if err := b.Set(key, value, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// commit writes a batch and waits until it is durable. When the disk fails Pebble ends the goroutine that writes, so that
// is one of its own.
func (s *store) commit(fill func(*pebble.Batch) error) error {
	if err := s.failure(); err != nil {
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
		err = b.Commit(pebble.Sync)
	}()
	return <-ended
}

func (s *store) close() error {
	if s.failure() != nil {
		return nil // it may never return, and the node is ending
	}
	return s.db.Close()
}

// iterate returns an iterator over the keys from lower on, to upper excluded.
func (s *store) iterate(lower, upper []byte) (*pebble.Iterator, error) {
	if err := s.failure(); err != nil {
		return nil, err
	}
	return s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
}

// owners returns those that have something in a space.
func (s *store) owners(space byte) (all []owner, err error) {
	it, err := s.iterate([]byte{space}, []byte{space + 1})
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; {
		o := owner(it.Key()[:ownerSize])
		all = append(all, o)
		ok = it.SeekGE(o.end())
	}
	return all, errors.Join(it.Error(), it.Close())
}

func read(it *pebble.Iterator) (u wire.Use, err error) {
	value, err := it.ValueAndErr()
	if err == nil {
		err = cbor.Unmarshal(value, &u)
	}
	if err != nil {
		err = fmt.Errorf("reading a record of use: %w", err)
	}
	return u, err
}

// A logger hands Pebble's messages on. After a fatal one the store is broken, and the node goes on.
type logger struct{ s *store }

func (l logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.s.log.Error("the store of the records of use", "detail", fmt.Sprintf(format, args...))
}

func (l logger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("%w: %s", errBroken, fmt.Sprintf(format, args...))
	for _, a := range args {
		if cause, ok := a.(error); ok { // a full disk must be told from damage
			err = fmt.Errorf("%w: %w", errBroken, cause)
		}
	}
	if l.s.broken.CompareAndSwap(nil, &err) {
		l.s.log.Error("no more records of use are kept until the node is started again", "error", err)
	}
	runtime.Goexit() // Pebble relies on Fatalf not returning
}
