// Package reload tells a running node when to read a file again, so that a renewed certificate or a
// changed token takes effect without a restart.
//
// It polls the file system while a request is being served. A FileWatcher compares the modification
// time, size and mode of some files with what it saw last. A Throttle lets at most one request per
// second run that check, and the others continue without waiting for the disk.
//
// The package reads no content and starts no goroutine. The owner of the files parses them, keeps
// the last usable content, and decides when to retry after a failure.
package reload

import (
	"os"
	"sync/atomic"
	"time"
)

// MinCheckInterval is the minimum time between two checks that a Throttle allows.
const MinCheckInterval = time.Second

// A FileWatcher detects changes to the modification time, size or mode of a set of files. It is not
// safe for concurrent use.
type FileWatcher struct {
	paths        []string
	lastVersions []fileVersion
	hasChecked   bool
}

// A fileVersion identifies a version of a file. It is zero for a missing file.
type fileVersion struct {
	modTime time.Time
	size    int64
	mode    os.FileMode
}

// NewFileWatcher returns a FileWatcher that has not looked at the files yet.
func NewFileWatcher(paths ...string) *FileWatcher {
	return &FileWatcher{paths: paths, lastVersions: make([]fileVersion, len(paths))}
}

// Changed reports whether a file has changed, appeared or disappeared since the last call. The
// first call reports true. The error names the first file that is missing or inaccessible; changed
// is valid even then. Call Changed before reading the files, or a write in between will be missed.
func (w *FileWatcher) Changed() (changed bool, err error) {
	changed = !w.hasChecked
	w.hasChecked = true
	for i, path := range w.paths {
		var version fileVersion
		info, statErr := os.Stat(path)
		if statErr == nil {
			version = fileVersion{info.ModTime(), info.Size(), info.Mode()}
		}

		changed = changed || version != w.lastVersions[i]
		if err == nil {
			err = statErr
		}

		w.lastVersions[i] = version
	}

	return changed, err
}

// A Throttle lets one caller per MinCheckInterval check the files. The others do not wait for the
// disk. It is safe for concurrent use.
type Throttle struct {
	lastCheckedAt atomic.Pointer[time.Time] // nil before Start and during a check
}

// Start begins the first interval. Call it once, after the files have first been read. Until then
// Do does nothing.
func (t *Throttle) Start() { t.lastCheckedAt.Store(new(time.Now())) }

// Do calls check if the last check ended at least a MinCheckInterval ago. Checks never overlap, so
// check may use a FileWatcher without a lock.
func (t *Throttle) Do(check func()) {
	lastCheckedAt := t.lastCheckedAt.Load()
	isDue := lastCheckedAt != nil && time.Since(*lastCheckedAt) >= MinCheckInterval
	if isDue && t.lastCheckedAt.CompareAndSwap(lastCheckedAt, nil) {
		defer t.Start()
		check()
	}
}
