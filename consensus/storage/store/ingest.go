package store

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// IngestSorted builds synthetic states for benchmarks; nodes do not use it. generate must put new
// keys in ascending order. IngestSorted ingests them as tables of the usual size into the last
// level, which gives a fully compacted layout at a tenth of the cost. Concurrent calls need
// disjoint key ranges and different names.
func (s *Store) IngestSorted(name string, generate func(put func(key, value []byte))) (err error) {
	db := dbOf(s.db)
	opts := newPebbleOptions(s)
	opts.EnsureDefaults()
	var paths []string
	var w *sstable.Writer
	finishTable := func() {
		if w != nil {
			closeErr := w.Close()
			if err == nil {
				err = closeErr
			}

			w = nil
		}
	}

	generate(func(key, value []byte) {
		if w == nil && err == nil {
			paths = append(paths, s.cfg.FS.PathJoin(s.cfg.Dir, fmt.Sprint(name, "-", len(paths))))
			var file vfs.File
			if file, err = s.cfg.FS.Create(paths[len(paths)-1], vfs.WriteCategoryUnspecified); err == nil {
				w = sstable.NewWriter(
					objstorageprovider.NewFileWritable(file),
					opts.MakeWriterOptions(len(opts.Levels)-1, db.TableFormat()),
				)
			}
		}

		if err == nil {
			err = w.Set(key, value)
		}

		if err == nil && w.Raw().EstimatedSize() >= sstableSize {
			finishTable()
		}
	})

	finishTable()
	if err == nil {
		err = db.Ingest(context.Background(), paths)
	}

	if err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}

	return nil
}
