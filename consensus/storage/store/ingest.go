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
func (s *Store) IngestSorted(name string, generate func(put func(key, value []byte))) error {
	db := dbOf(s.db)
	opts := newPebbleOptions(s)
	opts.EnsureDefaults()
	var paths []string
	var w *sstable.Writer
	finishTable := func() error {
		if w == nil {
			return nil
		}

		err := w.Close()
		w = nil
		return err
	}

	put := func(key, value []byte) error {
		if w == nil {
			path := s.cfg.FS.PathJoin(s.cfg.Dir, fmt.Sprint(name, "-", len(paths)))
			file, err := s.cfg.FS.Create(path, vfs.WriteCategoryUnspecified)
			if err != nil {
				return err
			}

			paths = append(paths, path)
			writerOpts := opts.MakeWriterOptions(len(opts.Levels)-1, db.TableFormat())
			w = sstable.NewWriter(objstorageprovider.NewFileWritable(file), writerOpts)
		}

		if err := w.Set(key, value); err != nil {
			return err
		}

		if w.Raw().EstimatedSize() >= sstableSize {
			return finishTable()
		}

		return nil
	}

	var putErr error
	generate(func(key, value []byte) {
		if putErr == nil { // generate cannot be stopped, so the keys after an error are ignored
			putErr = put(key, value)
		}
	})

	finishErr := finishTable()
	if putErr != nil {
		return fmt.Errorf("filling the state: %w", putErr)
	}

	if finishErr != nil {
		return fmt.Errorf("filling the state: %w", finishErr)
	}

	if err := db.Ingest(context.Background(), paths); err != nil {
		return fmt.Errorf("filling the state: %w", err)
	}

	return nil
}
