package store

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"github.com/hutong-project/hutong/consensus/storage/pebbledb"
)

// filterBitsPerKey is the bloom filter size per key. According to Pebble's documentation, 10 bits
// give about 1% false positives. Each costs a read, which would show in the 99th percentile of
// lookups.
const filterBitsPerKey = 16

const memTableSize = 16 << 20

// sstableSize is the size at which Pebble starts a new table file. A table has one filter, which is
// cached or read as a whole. This size keeps it near 350 KiB. By default, tables would double with
// each level.
const sstableSize = 4 << 20

// maxOpenSSTables returns how many table files may stay open: a quarter of the process's limit, but
// at least Pebble's default. A lookup in any other table must first open it and read its footer and
// properties.
func maxOpenSSTables() int {
	return int(max(1000, min(fileLimit()/4, 1<<16)))
}

func newPebbleOptions(s *Store) *pebble.Options {
	fs := &dirSyncFS{s.monitoredFS, s.cfg.OnFatal} // a pointer, because Pebble compares file systems on ingestion
	opts := &pebble.Options{
		FS:                 fs,
		Cleaner:            newCleaner(),
		Comparer:           comparer,
		FormatMajorVersion: pebbledb.Format,
		Logger:             newPebbleLogger(s.cfg.Logger, s.cfg.OnFatal),
		MaxOpenFiles:       maxOpenSSTables(),
		MemTableSize:       memTableSize,
		ReadOnly:           s.frozenFS != nil,
	}
	if s.cfg.LowMemory {
		opts.MemTableSize /= 2
	}

	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBitsPerKey)
		opts.Levels[i].FilterType = pebble.TableFilter
		opts.TargetFileSizes[i] = sstableSize
	}

	opts.TargetFileSizes[0] = sstableSize / 2 // Pebble's default for flushes
	opts.Experimental.SpanPolicyFunc = spanPolicy
	opts.EventListener = newEventListener(s)
	return opts
}

// newCleaner returns a cleaner that deletes obsolete files, including the 35 MB of logs that Pebble
// would keep for reuse. Reuse only speeds up syncs, which are rare here. Pebble turns it off for a
// cleaner that has the private method of ArchiveCleaner.
//
//go:noinline
func newCleaner() pebble.Cleaner {
	type noReuse struct{ pebble.ArchiveCleaner }
	return struct {
		pebble.DeleteCleaner
		noReuse
	}{}
}

// fileBoundaries are the bounds of the tables that share no file with others, in ascending order.
// Leaves arrive in key order and are most of the bytes, so they need not be rewritten with the keys
// of events, which arrive in random order. A trust list or its facts may be too large for the
// cache, so other keys must not share its block. The blocks and manifests of trust lists rarely
// change, and need not be rewritten with their neighbours.
var fileBoundaries = []byte{
	tableListBlock, tableListManifest, tableListManifest + 1,
	tableLeaf, tableLeaf + 1,
	tableLegacyList, tableLegacyList + 1,
	tableListFacts, tableListFacts + 1,
}

// spanPolicy ends files at fileBoundaries.
func spanPolicy(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	for _, table := range fileBoundaries {
		if len(start) == 0 || start[0] < table {
			return pebble.SpanPolicy{}, []byte{table}, nil
		}
	}

	return pebble.SpanPolicy{}, nil, nil
}
