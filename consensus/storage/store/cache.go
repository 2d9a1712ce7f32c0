package store

import (
	"math"
	"os"
	"runtime/debug"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// The default size of Pebble's block cache. Pebble cannot resize a cache, and allocates only the
// blocks that are read. So the size follows the memory, and not the state, which may be empty at first.
const (
	// Ratio of Go's memory limit to the cache. Without cgo the cache is on the Go heap, and takes
	// twice its size before a collection. The other half is for requests and trust lists.
	memoryByCache = 4

	fixedCache = 192 << 20 // in a process without a memory limit
	smallCache = 80 << 20  // replaces fixedCache if Config.Small is set
)

// eventsByFilter is the ratio of the size of the tables of events to that of their filters; see
// tableSize.
const eventsByFilter = 11

// defaultCache returns the size of the cache in bytes.
func defaultCache(small bool) int64 {
	memory := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	switch {
	case memory < math.MaxInt64:
		return memory / memoryByCache
	case small:
		return smallCache
	}

	return fixedCache
}

// filterRoom returns how many bytes of filters a cache keeps. Pebble charges two memtables to it,
// and a quarter of the rest is left for indexes and data.
func filterRoom(cache int64, memTable uint64) uint64 {
	return (uint64(cache) - 2*memTable) / 4 * 3
}

// chooseLookups decides whether later views use the bloom filters. A cached filter saves reading a
// block of 4 KiB, but any other costs reading 350 KiB. So they are used only while all fit the cache.
// It reads no file.
func (h *handle) chooseLookups() error {
	levels, err := dbOf(h).SSTables(pebble.WithKeyRangeFilter([]byte{tableEvent}, []byte{tableEvent + 1}))
	if err != nil {
		return err
	}

	var eventBytes uint64
	for _, tables := range levels {
		for _, table := range tables {
			eventBytes += table.Size
		}
	}

	h.skipFilters.Store(eventBytes/eventsByFilter > h.filterRoom)
	return nil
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
