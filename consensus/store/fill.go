package store

import (
	"cmp"
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Fill builds synthetic states for benchmarks; nodes do not use it. f must put new keys in ascending order. Fill ingests them as one
// table into the last level, which gives a fully compacted layout at a tenth of the cost. Concurrent calls need disjoint key ranges.
func (s *Store) Fill(name string, f func(put func(key, value []byte) error) error) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, name)
	file, err := s.cfg.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	db := dbOf(s.db)
	o := optionsOf(s)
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
