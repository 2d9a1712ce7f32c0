package store

import (
	"cmp"
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Fill writes what f puts, in ascending order of keys that are not there yet, into one table and takes that into the last
// level: as everything lies after all compactions, at a tenth of their cost. It is for states that are made up to be measured;
// no node writes so. It may be called by several goroutines for ranges of keys that do not overlap.
func (s *Store) Fill(name string, f func(put func(key, value []byte) error) error) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, name)
	file, err := s.cfg.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	db := s.db.db
	o := s.options()
	o.EnsureDefaults()
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), o.MakeWriterOptions(len(o.Levels)-1, db.TableFormat()))
	if err := cmp.Or(f(w.Set), w.Close()); err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	if err := db.Ingest(context.Background(), []string{path}); err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	return nil
}
