package local

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/trust"
)

// DamagedSuffix is appended to the directory name of a damaged store.
const DamagedSuffix = ".damaged"

// Remove deletes the store in dir and any damaged copy. It logs errors.
func Remove(disk vfs.FS, dir string, log *slog.Logger) {
	for _, path := range []string{dir, dir + DamagedSuffix} {
		if _, err := disk.Stat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := disk.RemoveAll(path); err != nil {
			log.Error("cannot remove the records of use although records.off is set", "path", path, "error", err)
			continue
		}
		log.Info("records of use were removed: records.off is set", "path", path)
	}
}

// ExpireDamaged deletes a damaged store if none of its files was modified after last.
func (s *database) ExpireDamaged(last trust.Time) error {
	aside := s.dir + DamagedSuffix
	names, err := s.fs.List(aside)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		info, err := s.fs.Stat(s.fs.PathJoin(aside, name))
		if err != nil {
			return err
		}
		if trust.TimeOf(info.ModTime()) > last {
			return nil
		}
	}
	return s.fs.RemoveAll(aside)
}

// adoptFiles enters the day files of a lost database into an empty ledger, each as one batch.
func (s *Store) adoptFiles() error {
	names, _ := s.fs.List(s.daysDir()) // loadShelves reports an error
	if len(s.entries) > 0 || len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	err := s.update(func(b *pebble.Batch, changed ledger.Marks) (err error) {
		for _, name := range slices.Backward(names) { // a newer generation may be unfinished
			var date string
			var kind rune
			var generation uint64
			_, badName := fmt.Sscanf(name, "%10s-%c%d.day", &date, &kind, &generation)
			if first, badDate := time.Parse(time.DateOnly, date); badName == nil && badDate == nil {
				id := ledger.Shelf{Kind: ledger.Kind(kind), Day: ledger.DayOf(trust.TimeOf(first))}
				changed[ledger.Stream{Shelf: id, Run: s.run ^ 1}] = ledger.Mark{Held: 1, Known: 1, From: id.Day.First(), Until: id.Day.Last()}
				err = cmp.Or(err, put(b, shelfKey(spaceFiles, id), generation))
			}
		}
		return err
	})
	return cmp.Or(err, s.sync())
}
