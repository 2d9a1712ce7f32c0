package store

import (
	"math"
	"os"
	"runtime/debug"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// The default size of Pebble's block cache. Pebble cannot resize a cache, and allocates only the
// blocks that are read. So the size depends on the available memory and not on the state, which may
// be empty at first.
const (
	// memoryToCacheRatio is the ratio of Go's memory limit to the cache size. Without cgo the cache
	// is on the Go heap, and takes twice its size before a collection. The other half of the memory
	// is for requests and trust lists.
	memoryToCacheRatio = 4

	fixedCacheSize = 192 << 20 // in a process without a memory limit
	smallCacheSize = 80 << 20  // replaces fixedCacheSize if Config.LowMemory is set
)

// eventsToFilterRatio is the ratio of the size of the tables of events to that of their filters;
// see sstableSize.
const eventsToFilterRatio = 11

// defaultCacheSize returns the size of the cache in bytes.
func defaultCacheSize(lowMemory bool) int64 {
	memoryLimit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	switch {
	case memoryLimit < math.MaxInt64:
		return memoryLimit / memoryToCacheRatio
	case lowMemory:
		return smallCacheSize
	}

	return fixedCacheSize
}

// filterCapacity returns how many bytes of filters a cache keeps. Pebble charges two memtables to
// it, and a quarter of the rest is left for indexes and data.
func filterCapacity(cacheSize int64, memTableBytes uint64) uint64 {
	return (uint64(cacheSize) - 2*memTableBytes) / 4 * 3
}

// updateSkipFilters decides whether later views use the bloom filters. A cached filter saves
// reading a block of 4 KiB, but an uncached filter costs a read of 350 KiB. So the filters are used
// only while they all fit into the cache. updateSkipFilters does not read any files.
func (h *dbHandle) updateSkipFilters() error {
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

	h.skipFilters.Store(eventBytes/eventsToFilterRatio > h.filterCapacity)
	return nil
}

// lowestGCPercent is the lowest percentage that LowerGCPercent has set. Like the garbage collector,
// it belongs to the process.
var lowestGCPercent = struct {
	sync.Mutex
	percent int
}{percent: 100}

// LowerGCPercent makes the process collect once its garbage reaches a percentage of the live heap,
// unless GOGC is set or an earlier call asked for less. It suits a heap that consists mostly of
// bytes without pointers, which add little to the cost of a collection.
func LowerGCPercent(percent int) {
	lowestGCPercent.Lock()
	defer lowestGCPercent.Unlock()
	if percent < lowestGCPercent.percent {
		lowestGCPercent.percent = percent
		if os.Getenv("GOGC") == "" {
			debug.SetGCPercent(percent)
		}
	}
}
