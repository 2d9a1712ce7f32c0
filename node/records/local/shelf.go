package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/dayfile"
	"github.com/hutong-project/hutong/node/records/ledger"
)

// A shelf has a day file with all rows up to its generation. Pebble has those of the next two. The second takes new rows while Rewrite
// reads the first.
type shelf struct {
	generation uint64 // 0: no file
	file       file
	open       [2]bool // whether Pebble has such rows
	rewriting  bool
	damaged    time.Time // when a read first failed
}

// writing returns the generation that takes a new row.
func (sh *shelf) writing() uint64 {
	next := uint64(0)
	if sh.rewriting {
		next = 1
	}
	sh.open[next] = true
	return sh.generation + 1 + next
}

// A file is an open day file, or zero.
type file struct {
	*dayfile.File
	handle vfs.File
	size   int64
}

func (f file) close() {
	if f.handle != nil {
		_ = f.handle.Close() // it was only read
	}
}

// shelf creates what it does not find. The caller holds mu.
func (s *Store) shelf(id ledger.Shelf) *shelf {
	if s.shelves[id] == nil {
		s.shelves[id] = new(shelf)
	}
	return s.shelves[id]
}

const daysDir = "days"

func (s *Store) daysDir() string { return s.fs.PathJoin(s.dir, daysDir) }

func (s *Store) path(id ledger.Shelf, generation uint64) string {
	return s.fs.PathJoin(s.daysDir(), fmt.Sprintf("%.10s-%c%d.day", id.Day.First(), id.Kind, generation))
}

func (s *Store) openFile(path string) (file, error) {
	handle, err := s.tables.Open(path)
	if err != nil {
		return file{}, err
	}
	var f *dayfile.File
	info, err := handle.Stat()
	if err == nil {
		f, err = dayfile.Open(handle, info.Size())
	}
	if err != nil {
		return file{}, errors.Join(err, handle.Close())
	}
	return file{f, handle, info.Size()}, nil
}

// loadShelves opens the day files, and removes those that a crash has left behind.
func (s *Store) loadShelves() error {
	used := map[string]bool{}
	for stream, e := range s.entries {
		if id := stream.Shelf; !id.Outgoing() && e.Mark.Held > 0 && s.shelves[id] == nil {
			sh, err := s.loadShelf(id)
			if err != nil {
				return err
			}
			if *sh != (shelf{}) {
				s.shelves[id], used[s.path(id, sh.generation)] = sh, true
			}
		}
	}
	err := s.fs.MkdirAll(s.daysDir(), 0o700)
	names, listErr := s.fs.List(s.daysDir())
	for _, name := range names {
		if path := s.fs.PathJoin(s.daysDir(), name); !used[path] {
			err = cmp.Or(err, s.fs.RemoveAll(path))
		}
	}
	return cmp.Or(err, listErr)
}

func (s *Store) loadShelf(id ledger.Shelf) (*shelf, error) {
	sh := new(shelf)
	err := s.get(shelfKey(spaceFiles, id), &sh.generation)
	for i := uint64(0); i < 2 && err == nil; i++ {
		sh.open[i], err = s.has(rowsKey(id, sh.generation+1+i), rowsKey(id, sh.generation+2+i))
	}
	if err != nil || sh.generation == 0 {
		return sh, err
	}
	if sh.file, err = s.openFile(s.path(id, sh.generation)); err != nil {
		if !errors.Is(err, ledger.ErrDamaged) && isSystemError(err) {
			return nil, err // the file may be intact, and must not be replaced
		}
		s.noteDamage(id, sh, err)
	}
	return sh, nil
}

func (s *Store) noteDamage(id ledger.Shelf, sh *shelf, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sh.damaged.IsZero() {
		sh.damaged = time.Now()
		s.log.Error("a file of the records of use is damaged", "file", s.fs.PathBase(s.path(id, sh.generation)), "error", err)
	}
}

// Rows yields a shelf's rows with keys from first to last. Rewrite and Drop wait for it, so the caller must be quick.
func (s *Store) Rows(id ledger.Shelf, first, last ledger.Key) ledger.Rows {
	return func(yield func(ledger.Row, error) bool) {
		s.reading.RLock()
		defer s.reading.RUnlock()
		s.rows(id, first, last)(yield)
	}
}

func (s *Store) rows(id ledger.Shelf, first, last ledger.Key) ledger.Rows {
	s.mu.Lock()
	defer s.mu.Unlock()
	sh := cmp.Or(s.shelves[id], new(shelf))
	rows := s.fileRows(id, sh, first, last)
	for i, open := range sh.open {
		if open {
			rows = ledger.Merge(rows, s.openRows(rowsKey(id, sh.generation+1+uint64(i)), first, last))
		}
	}
	return rows
}

func (s *Store) fileRows(id ledger.Shelf, sh *shelf, first, last ledger.Key) ledger.Rows {
	return func(yield func(ledger.Row, error) bool) {
		if sh.file.File == nil {
			if sh.generation > 0 {
				yield(ledger.Row{}, ledger.ErrDamaged)
			}
			return
		}
		for row, err := range sh.file.Rows(first, last) {
			if err != nil {
				s.noteDamage(id, sh, err)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

func (s *Store) openRows(prefix []byte, first, last ledger.Key) ledger.Rows {
	return func(yield func(ledger.Row, error) bool) {
		more := true
		err := s.scan(slices.Concat(prefix, first[:]), slices.Concat(prefix, last[:], []byte{0}), func(key, value []byte) bool {
			more = yield(ledger.ParseRow(ledger.Key(key[len(prefix):]), bytes.Clone(value)))
			return more
		})
		if err != nil && more {
			yield(ledger.Row{}, err)
		}
	}
}

// Find answers a query. It fails if ctx ends or the whole store has failed.
func (s *Store) Find(ctx context.Context, q *wire.UseQuery) (f ledger.Found, _ error) {
	s.mu.Lock()
	shelves := slices.Collect(maps.Keys(s.shelves))
	s.mu.Unlock()
	slices.SortFunc(shelves, ledger.NewestFirst)
	for _, id := range shelves {
		full := uint64(len(f.Uses)) == q.Limit && f.Uses[q.Limit-1].Time > id.Day.Last()
		if !id.Concerns(q) || full && id.Kind != ledger.Gaps || ctx.Err() != nil {
			continue
		}
		for _, subject := range ledger.Subjects(q, id.Kind) {
			f.Collect(q, id, subject, s.Rows(id, ledger.KeyAt(id.Day, subject, wire.UsesUntil(q.Before.Time())), ledger.LastKey(subject)))
		}
		f.Uses = ledger.Newest(f.Uses, q.Limit)
	}
	return f, cmp.Or(ctx.Err(), s.failure())
}

// A Stock describes a shelf that has rows.
type Stock struct {
	Shelf     ledger.Shelf
	FileBytes int64
	Shares    map[string]dayfile.Share // of the file
	Open      bool                     // some rows are not in the file
	OpenBytes int64                    // approximately
	Damaged   time.Time                // since when, by the system's clock; zero if no read has failed
}

// Stocks describes all shelves with rows, the oldest first.
func (s *Store) Stocks() (all []Stock) {
	s.mu.Lock()
	for id, sh := range s.shelves {
		stock := Stock{Shelf: id, FileBytes: sh.file.size, Open: sh.open[0] || sh.open[1], Damaged: sh.damaged}
		if sh.file.File != nil {
			stock.Shares = sh.file.Shares()
		}
		all = append(all, stock)
	}
	s.mu.Unlock()
	for i, stock := range all {
		if stock.Open {
			all[i].OpenBytes = s.bytes(rowsKey(stock.Shelf, 0), rowsKey(stock.Shelf, 1<<63))
		}
	}
	slices.SortFunc(all, func(a, b Stock) int { return ledger.NewestFirst(b.Shelf, a.Shelf) })
	return all
}
