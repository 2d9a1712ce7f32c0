// Package reload tells a running node when to read a file again, so that a renewed certificate or a
// changed token takes effect without a restart.
//
// It polls the file system on the path of a request. A Watch compares the modification time, size
// and mode of some files with what it saw last. A Throttle lets at most one request per second run
// that check, and the others continue without waiting for the disk.
//
// The package reads no content and starts no goroutine. The owner of the files parses them, keeps
// the last usable content, and decides when to retry after a failure.
package reload

import (
	"os"
	"sync/atomic"
	"time"
)

// Interval is the shortest time between two paced checks.
const Interval = time.Second

// A Watch notices changes of the time, size or mode of some files. It is not safe for concurrent use.
type Watch struct {
	paths   []string
	seen    []stamp
	started bool
}

// A stamp identifies a version of a file. It is zero for a missing file.
type stamp struct {
	modified time.Time
	size     int64
	mode     os.FileMode
}

// NewWatch returns a Watch that has not looked at the files yet.
func NewWatch(paths ...string) *Watch { return &Watch{paths: paths, seen: make([]stamp, len(paths))} }

// Changed reports whether a file has changed, appeared or vanished since the last call. The first
// call reports true. The error names the first file that is missing or out of reach; changed is
// valid then too. Call it before reading the files, or a write in between is lost.
func (w *Watch) Changed() (changed bool, err error) {
	changed = !w.started
	w.started = true
	for i, path := range w.paths {
		var now stamp
		info, statErr := os.Stat(path)
		if statErr == nil {
			now = stamp{info.ModTime(), info.Size(), info.Mode()}
		}

		changed = changed || now != w.seen[i]
		if err == nil {
			err = statErr
		}

		w.seen[i] = now
	}

	return changed, err
}

// A Throttle lets one caller per Interval check the files. The others do not wait for the disk. It
// is safe for concurrent use.
type Throttle struct {
	checked atomic.Pointer[time.Time] // nil before Start and during a check
}

// Start begins the first interval. Call it once, after the first reading. Until then Do does nothing.
func (p *Throttle) Start() { p.checked.Store(new(time.Now())) }

// Do calls check if the last check ended at least an Interval ago. Checks never overlap, so check
// may use a Watch without a lock.
func (p *Throttle) Do(check func()) {
	if last := p.checked.Load(); last != nil && time.Since(*last) >= Interval && p.checked.CompareAndSwap(last, nil) {
		defer p.Start()
		check()
	}
}
