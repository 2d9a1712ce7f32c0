//go:build release

package benchmarks

import (
	"flag"
	"testing"
)

var eventsFlag = flag.Int("events", 0,
	"number of events, rows or anchors that replaces the default sizes; 100,000,000 events need up to 45 GB in TMPDIR")

// selectSizes returns the sizes to run: only the first with -short, and otherwise all.
func selectSizes[T any](sizes ...T) []T {
	if testing.Short() {
		return sizes[:1]
	}

	return sizes
}

// selectEventCounts is like selectSizes, but returns only the value of -events if that is set.
func selectEventCounts(counts ...int) []int {
	if *eventsFlag > 0 {
		return []int{*eventsFlag}
	}

	return selectSizes(counts...)
}

// shortOr returns short with -short, and otherwise full.
func shortOr[T any](short, full T) T {
	if testing.Short() {
		return short
	}

	return full
}
