package store

import (
	"os"
	"runtime/debug"
	_ "unsafe" // for go:linkname

	"github.com/cockroachdb/pebble/v2"
)

// The default size of Pebble's block cache. It must fit the filters, which every lookup needs. A cache miss costs ten times the rest of a
// lookup.
const (
	minCache      = 192 << 20
	spareCache    = 96 << 20 // for memtables, indexes and data
	stateByCache  = 28       // ratio of the state's size at startup to the rest of the cache
	stateByFilter = 30       // ratio of the state's size to that of its filters
)

func defaultCache(stateBytes int64) int64 { return max(minCache, spareCache+stateBytes/stateByCache) }

// A cache miss locks one shard of the cache, and a look-up that meets the lock sleeps for longer than the miss takes. Many shards make
// that rare. However, each filter must fit into its shard beside the others there (docs/decisions/0056).
const (
	manyShards = 64
	fewShards  = 16
	minShard   = 3 << 20 // bytes; enough for eight filters, a national list or a status list
)

// cacheShards returns the number of shards for a cache and a state of the given sizes in bytes.
func cacheShards(cache, stateBytes int64) int {
	shards := int64(manyShards)
	if stateBytes/stateByFilter > cache/4 {
		shards = fewShards
	}
	return int(max(1, min(shards, (cache-2*memTableSize)/minShard))) // Pebble takes the memtables out of the cache
}

// newCache is pebble.NewCache with a number of shards, which Pebble derives from the number of cores and does not let callers set.
// The caller must Unref the cache. TestCacheHasItsShards checks this declaration against Pebble.
//
//go:linkname newCache github.com/cockroachdb/pebble/v2/internal/cache.NewWithShards
func newCache(size int64, shards int) *pebble.Cache

// limitGarbage makes the process collect garbage sooner if the cache is large, unless GOGC is set. Without cgo the cache is on the Go
// heap, so it would take twice its size. Blocks contain no pointers and add little to the cost of a collection.
func limitGarbage(cache int64) {
	if cache > minCache && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(int(max(30, 100*minCache/cache)))
	}
}
