package store

import (
	"os"
	"runtime/debug"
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

// limitGarbage makes the process collect garbage sooner if the cache is large, unless GOGC is set. Without cgo the cache is on the Go
// heap, so it would take twice its size. Blocks contain no pointers and add little to the cost of a collection.
func limitGarbage(cache int64) {
	if cache > minCache && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(int(max(30, 100*minCache/cache)))
	}
}
