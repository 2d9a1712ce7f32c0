//go:build integration

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// The verdicts that the soak test accepts depend on the credential, and on how many days ago its
// home province was lost. Today is day 20, so lostOnDay 14 means six days ago. nextStatus is a
// change that may not have reached every node yet.
func TestAllowedResults(t *testing.T) {
	const today, now = 20, 5
	const (
		good    = statuslog.StatusValid
		revoked = statuslog.StatusRevoked
	)
	for name, c := range map[string]struct {
		trackedCredential
		from member
		want string
	}{
		"valid":   {trackedCredential{expiresAt: 9, status: good, nextStatus: good}, member{}, "[valid]"},
		"expired": {trackedCredential{expiresAt: 4, status: good, nextStatus: good}, member{}, "[invalid]"},
		"forged": {
			trackedCredential{expiresAt: 9, status: good, nextStatus: good, isForged: true},
			member{},
			"[invalid]",
		},
		"spreading": {trackedCredential{expiresAt: 9, status: good, nextStatus: revoked}, member{}, "[valid invalid]"},
		"new":       {trackedCredential{expiresAt: 9, nextStatus: good}, member{}, "[indeterminate valid]"},
		"revoked":   {trackedCredential{expiresAt: 9, status: revoked, nextStatus: revoked}, member{}, "[invalid]"},
		"six days": {
			trackedCredential{expiresAt: 9, status: good, nextStatus: good},
			member{lostOnDay: 14},
			"[valid]",
		},
		"eight days": {
			trackedCredential{expiresAt: 9, status: good, nextStatus: good},
			member{lostOnDay: 12},
			"[indeterminate]",
		},
		"recovering": {
			trackedCredential{expiresAt: 9, status: revoked, nextStatus: revoked},
			member{isRecovering: true},
			"[indeterminate invalid]",
		},
	} {
		c.trackedCredential.home = &c.from
		if got := fmt.Sprint(slices.Compact(c.allowedResults(today, now))); got != c.want {
			t.Errorf("allowedResults(%s) = %s, want %s", name, got, c.want)
		}
	}
}

// Each character is a day, and "w" marks a working day. The long gap is the festival.
func TestIsWorkingDay(t *testing.T) {
	for today, mark := range "www..wwwww..wwwww..wwwww.........wwwww..w" {
		if got := isWorkingDay(today); got != (mark == 'w') {
			t.Errorf("isWorkingDay(%d) = %t", today, got)
		}
	}
}

// Over a year of daily samples, only steady growth counts as a leak. The samples are grouped by
// quarter (91 days), and the first gauge is the number of goroutines.
func TestGrowth(t *testing.T) {
	for name, c := range map[string]struct {
		goroutines func(today int) int
		fails      bool
	}{
		"warming up": {func(today int) int { return min(today, 90) }, false},
		"one peak":   {func(today int) int { return today / 363 * 1000 }, false},
		"leak":       {func(today int) int { return today / 5 }, true},
	} {
		r := new(Report)
		for today := range 364 {
			values := make([]int, len(gauges))
			values[0] = c.goroutines(today)
			r.samples[today/91] = append(r.samples[today/91], values)
		}

		r.finish(0)
		if (r.Err() != nil) != c.fails {
			t.Errorf("Err(%s) = %v, want an error: %t", name, r.Err(), c.fails)
		}
	}
}

// Growth by design passes, and a smaller leak beside it fails. Heap sizes are in KiB.
func TestGrowthByPart(t *testing.T) {
	for name, c := range map[string]struct {
		last  map[string]int // the fourth quarter; the others are zero
		fails bool
	}{
		"full memtables":  {map[string]int{heapPebble: 64 << 10, openSSTables: 20}, false},
		"leaked objects":  {map[string]int{heapOthers: 1200}, true},
		"leaked sockets":  {map[string]int{openOthers: 16}, true},
		"pinned memtable": {map[string]int{heapPebble: 96 << 10}, true},
	} {
		r := new(Report)
		for i := range r.samples {
			r.samples[i] = [][]int{make([]int, len(gauges))}
		}

		for i, g := range gauges {
			r.samples[3][0][i] = c.last[g.source]
		}

		r.finish(0)
		if (r.Err() != nil) != c.fails {
			t.Errorf("Err(%s) = %v, want an error: %t", name, r.Err(), c.fails)
		}
	}
}

// The status logs only grow, so the state may grow with the number of events, and by no more. Here
// it grows by 100 MiB in the last quarter.
func TestStateGrowsWithTheEvents(t *testing.T) {
	for events, fails := range map[int]bool{100_000: true, 2_000_000: false} {
		r := &Report{Done: map[string]int{statusEventsRow: events}}
		for i := range r.samples {
			r.samples[i] = [][]int{make([]int, len(gauges))}
		}

		r.samples[3][0][slices.IndexFunc(gauges, func(g gauge) bool { return g.source == stateDir })] = 100 << 10
		r.finish(0)
		if (r.Err() != nil) != fails {
			t.Errorf("Err(100 MiB for %d events) = %v, want an error: %t", events, r.Err(), fails)
		}
	}
}

// A table file that is deleted but still open counts among the other open files, and retained
// memory counts towards the other heap.
func TestUsageSeesALeak(t *testing.T) {
	if runtime.GOOS != "linux" {
		tier.SkipOrFail(t, "the /proc of Linux")
	}

	table, err := os.Create(filepath.Join(t.TempDir(), "000001.sst"))
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()

	files := openFiles()
	heap := liveHeap()
	leak := make([]byte, 16<<20) // large enough to be sampled
	if err := os.Remove(table.Name()); err != nil {
		t.Fatal(err)
	}

	got := openFiles()
	if files[openSSTables] != 1 {
		t.Errorf("open tables = %v, want 1", files[openSSTables])
	}

	if got[openSSTables] != 0 {
		t.Errorf("open tables after the deletion = %v, want 0", got[openSSTables])
	}

	if got[openOthers] != files[openOthers]+1 {
		t.Errorf("other open files after the deletion = %v, want %v", got[openOthers], files[openOthers]+1)
	}

	if got := liveHeap(); got[heapOthers]-heap[heapOthers] < 8<<20 {
		t.Errorf("liveHeap() = %v, and %v after a leak of 16 MiB", heap, got)
	}

	runtime.KeepAlive(leak)
}
