package store

import (
	"os"
	"runtime/debug"
	"sync"
)

// The default size of Pebble's block cache. It must fit the filters, which every lookup needs. A
// cache miss costs ten times the rest of a lookup.
const (
	minCache      = 192 << 20
	smallCache    = 80 << 20 // replaces minCache if Config.Small is set
	spareCache    = 96 << 20 // for memtables, indexes and data
	stateByCache  = 28       // ratio of the state's size at startup to the rest of the cache
	stateByFilter = 30       // ratio of the state's size to that of its filters
)

func defaultCache(stateBytes int64, small bool) int64 {
	if small {
		return max(smallCache, spareCache/2+stateBytes/stateByCache)
	}

	return max(minCache, spareCache+stateBytes/stateByCache)
}

// garbage is the lowest percentage that LimitGarbage has set. Like the garbage collector, it
// belongs to the process.
var garbage = struct {
	sync.Mutex
	percent int
}{percent: 100}

// LimitGarbage makes the process collect once its garbage reaches a percentage of the live heap,
// unless GOGC is set or an earlier call asked for less. It suits a heap that consists mostly of
// bytes without pointers, which add little to the cost of a collection.
func LimitGarbage(percent int) {
	garbage.Lock()
	defer garbage.Unlock()
	if percent < garbage.percent {
		garbage.percent = percent
		if os.Getenv("GOGC") == "" {
			debug.SetGCPercent(percent)
		}
	}
}

// garbageFor returns the percentage for a block cache. Without cgo the cache is on the Go heap, so
// a large one would take twice its size.
func garbageFor(cache int64) int { return int(max(30, 100*minCache/cache)) }
