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
func (s *Store) Fill(name string, f func(put func(key, value []byte))) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, name)
	file, err := s.cfg.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	db := dbOf(s.db)
	o := optionsOf(s)
	o.EnsureDefaults()
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), o.MakeWriterOptions(len(o.Levels)-1, db.TableFormat()))
	f(func(key, value []byte) { err = cmp.Or(err, w.Set(key, value)) })
	if err := cmp.Or(err, w.Close()); err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	if err := db.Ingest(context.Background(), []string{path}); err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}
	return nil
}

// Compact moves all data to the last level, which rewrites every table that has newer keys above it. Nodes leave that to Pebble.
func (s *Store) Compact(ctx context.Context) error {
	return dbOf(s.db).Compact(ctx, []byte{0}, []byte{0xff}, false)
}
