package soak

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// The parts of a process's open files and of its live heap.
const (
	openSSTables = "open_tables" // Pebble's sstables
	openOthers   = "open_others"
	heapPebble   = "heap_pebble" // memtables and block caches
	heapRaft     = "heap_raft"   // buffers of connections
	heapOthers   = "heap_others"
)

// handleUsage writes a line with the name and the size of each part.
func handleUsage(w http.ResponseWriter, _ *http.Request) {
	for _, parts := range []map[string]float64{openFiles(), liveHeap()} {
		for name, size := range parts {
			fmt.Fprintln(w, name, size)
		}
	}
}

// openFiles counts the descriptors of this process, on Linux. A table that is deleted but still
// open counts among the others.
func openFiles() map[string]float64 {
	parts := map[string]float64{}
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, link := range links {
		if target, _ := os.Readlink(link); strings.HasSuffix(target, ".sst") {
			parts[openSSTables]++
		} else {
			parts[openOthers]++
		}
	}

	return parts
}

// liveHeap estimates the reachable bytes from the heap profile.
func liveHeap() map[string]float64 {
	runtime.GC()
	runtime.GC() // the second empties each sync.Pool
	var records []runtime.MemProfileRecord
	n := 0
	isComplete := false
	for !isComplete {
		records = make([]runtime.MemProfileRecord, n+100)
		n, isComplete = runtime.MemProfile(records, false)
	}

	parts := map[string]float64{}
	for _, r := range records[:n] {
		if usedBytes := float64(r.InUseBytes()); usedBytes > 0 {
			// This is the probability that each object was sampled.
			probability := -math.Expm1(-usedBytes / float64(r.InUseObjects()) / float64(runtime.MemProfileRate))
			parts[heapPart(r.Stack())] += usedBytes / probability
		}
	}

	return parts
}

func heapPart(stack []uintptr) string {
	var f runtime.Frame
	for frames, more := runtime.CallersFrames(stack), true; more; {
		callee := f.Function
		f, more = frames.Next()
		switch {
		case strings.Contains(f.Function, "pebble/v2/internal/manual."),
			strings.Contains(f.Function, "pebble/v2/internal/cache."):
			return heapPebble
		case strings.Contains(f.Function, "raft.(*NetworkTransport)") && strings.HasPrefix(callee, "bufio.New"):
			return heapRaft
		}
	}

	return heapOthers
}
