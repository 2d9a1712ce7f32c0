package local

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records/dayfile"
	"github.com/hutong-project/hutong/node/records/ledger"
)

// An Edit says how Rewrite changes a shelf.
type Edit struct {
	// Sender returns for whom a row counts, or "" to leave it out.
	Sender func(*ledger.Row) string
	// More, if set, are the rows of another store. An error of theirs ends the rewrite and must not wrap ledger.ErrDamaged.
	More ledger.Rows
	// Before runs before the new file replaces the old one, and learns whether damaged rows were left out. It returns what More held.
	Before func(damaged bool) (ledger.Marks, error)
}

// Rewrite writes a shelf's rows to a new day file, atomically and durably. Writes and queries continue meanwhile.
func (s *Store) Rewrite(ctx context.Context, id ledger.Shelf, e Edit) error {
	s.mu.Lock()
	sh := s.shelf(id)
	sh.rewriting = true
	old := *sh
	s.mu.Unlock()
	defer func() { s.mu.Lock(); sh.rewriting = false; s.mu.Unlock() }()

	next, path := old.generation+1, s.path(id, old.generation+1)
	f, damaged, err := s.writeFile(ctx, path, s.rows(id, ledger.Key{}, ledger.EndKey), e)
	var gained ledger.Marks
	if err == nil {
		gained, err = e.Before(damaged)
	}
	if err != nil {
		f.close()
		return errors.Join(err, s.fs.RemoveAll(path))
	}
	return s.replace(ctx, id, next, func(b *pebble.Batch, changed ledger.Marks) error {
		for stream, m := range gained {
			changed[stream] = s.entries[stream].Mark.Holding(m)
		}
		*sh = shelf{generation: next, file: f, open: [2]bool{sh.open[1]}}
		return put(b, shelfKey(spaceFiles, id), next)
	})
}

func (s *Store) writeFile(ctx context.Context, path string, rows ledger.Rows, e Edit) (f file, damaged bool, _ error) {
	out, err := s.tables.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return f, false, err
	}
	damaged, err = s.writeRows(ctx, out, rows, e)
	if err = cmp.Or(err, out.Sync(), out.Close(), store.SyncDir(s.fs, s.daysDir()), store.SyncDir(s.fs, s.dir)); err == nil {
		f, err = s.openFile(path)
	}
	return f, damaged, err
}

func (s *Store) writeRows(ctx context.Context, out io.Writer, rows ledger.Rows, e Edit) (damaged bool, _ error) {
	if e.More != nil {
		rows = ledger.Merge(rows, e.More)
	}
	w, n := dayfile.NewWriter(out), 0
	for row, err := range rows {
		if n++; n%4096 == 0 {
			err = cmp.Or(ctx.Err(), s.checkSpace(), err)
		}
		if errors.Is(err, ledger.ErrDamaged) {
			damaged = true
		} else if err != nil {
			return false, err
		} else if sender := e.Sender(&row); sender != "" {
			if err := w.Add(&row, sender); err != nil {
				return false, err
			}
		}
	}
	return damaged, w.Close()
}

// replace commits a change that ends a shelf's file and its rows up to a generation, and then removes both from the disk.
func (s *Store) replace(ctx context.Context, id ledger.Shelf, upTo uint64, fill func(*pebble.Batch, ledger.Marks) error) error {
	lower, upper := rowsKey(id, 0), rowsKey(id, upTo+1)
	s.reading.Lock()
	s.mu.Lock()
	old := *s.shelf(id)
	err := s.update(func(b *pebble.Batch, changed ledger.Marks) error {
		return cmp.Or(fill(b, changed), b.DeleteRange(lower, upper, nil))
	})
	s.mu.Unlock()
	s.reading.Unlock()
	if err := cmp.Or(err, s.sync()); err != nil {
		return err
	}
	old.file.close()
	if err := s.fs.RemoveAll(s.path(id, old.generation)); err != nil || old.open == [2]bool{} {
		return err
	}
	return s.db.Compact(ctx, lower, upper, false)
}

var errNeeded = errors.New("the shelf is still needed")

// Drop deletes a shelf's records and notes that in the ledger. If elsewhere is not nil, it does nothing unless that covers them all.
func (s *Store) Drop(ctx context.Context, id ledger.Shelf, elsewhere ledger.Marks) error {
	err := s.replace(ctx, id, 1<<63, func(b *pebble.Batch, changed ledger.Marks) error {
		for stream, e := range s.entries {
			if stream.Shelf == id {
				e.Mark.Dropped = e.Mark.Held
				changed[stream] = e.Mark
			}
		}
		if elsewhere != nil && !elsewhere.Covers(changed) {
			return errNeeded
		}
		delete(s.shelves, id)
		return b.Delete(shelfKey(spaceFiles, id), nil)
	})
	if errors.Is(err, errNeeded) {
		return nil
	}
	return err
}
