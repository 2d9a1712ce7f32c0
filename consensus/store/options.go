package store

import (
	"cmp"
	"os"
	"runtime/debug"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
)

// The default size of Pebble's block cache. It must fit the filters, which every lookup needs and which are a thirtieth of a state. A
// cache miss costs ten times the rest of a lookup.
const (
	minCache     = 192 << 20
	spareCache   = 96 << 20 // for memtables, indexes and data
	stateByCache = 28       // ratio of the state's size at startup to the rest of the cache
)

func defaultCache(stateBytes int64) int64 { return max(minCache, spareCache+stateBytes/stateByCache) }

// limitGarbage makes the process collect garbage sooner if the cache is large, unless GOGC is set. Without cgo the cache is on the Go
// heap, so it would take twice its size. Blocks contain no pointers and add little to the cost of a collection.
func limitGarbage(cache int64) {
	if cache > minCache && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(int(max(30, 100*minCache/cache)))
	}
}

// filterBits is the bloom filter size per key. According to Pebble's documentation, 10 bits give about 1% false positives. Each costs a
// read, which would show in the 99th percentile of lookups.
const filterBits = 16

// formatMajorVersion is Pebble's on-disk version. Raising it is irreversible, so the previous release must already read the new
// version.
const formatMajorVersion = pebble.FormatTableFormatV6

func optionsOf(s *Store) *pebble.Options {
	fs := &dirSyncFS{s.watched, s.cfg.Fatal} // a pointer, because Pebble compares file systems on ingestion
	o := &pebble.Options{
		FS:                 fs,
		Cleaner:            deleter(),
		Comparer:           comparer,
		CacheSize:          cmp.Or(s.cfg.Cache, minCache),
		FormatMajorVersion: formatMajorVersion,
		Logger:             logger{s.cfg.Logger, s.cfg.Fatal},
		MemTableSize:       16 << 20,
	}
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBits)
		o.Levels[i].FilterType = pebble.TableFilter
	}
	o.Experimental.SpanPolicyFunc = spanPolicy
	o.EventListener = listenerOf(s)
	return o
}

// deleter returns a cleaner that deletes obsolete files, including the 35 MB of logs that Pebble would keep for reuse. Reuse only speeds up
// syncs, which are rare here. Pebble turns it off for a cleaner that has the private method of ArchiveCleaner.
//
//go:noinline
func deleter() pebble.Cleaner {
	type noReuse struct{ pebble.ArchiveCleaner }
	return struct {
		pebble.DeleteCleaner
		noReuse
	}{}
}

// spanPolicy gives leaves files of their own. Leaves arrive in key order and are most of the bytes, so they need not be rewritten with
// the keys of events, which arrive in random order.
func spanPolicy(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	for _, table := range []byte{tableLeaf, tableLeaf + 1} {
		if len(start) == 0 || start[0] < table {
			return pebble.SpanPolicy{}, []byte{table}, nil
		}
	}
	return pebble.SpanPolicy{}, nil, nil
}
