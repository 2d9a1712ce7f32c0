// Package pebbledb opens Pebble databases without waiting for compactions.
//
// pebble.Open replays the write-ahead log and flushes it. The flush may start a compaction, and
// pebble.Open then waits for its end. Nothing bounds that wait, and it is longest after a crash
// under load, when the cluster lacks a voter; after five million events it doubled the time of a
// restart. Open therefore gives Pebble a scheduler that permits no compaction until the database is
// open. The work is postponed, not saved. The package can be deleted once Pebble stops waiting,
// which TestWhoWaitsForACompaction detects.
package pebbledb

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Format is the on-disk version of every database. Raising it is irreversible, so the previous
// release must already read the new version. The upgrade must not wait for a compaction; see Open.
//
// Pebble's default is an older version with row-oriented tables. Their writer keeps channels in a
// global sync.Pool, and a test crashes if such a channel leaves the synctest bubble that made it.
const Format = pebble.FormatTableFormatV6

// Open is pebble.Open, but compactions start only when the database has been open for delay, which
// may be 0. Manual compactions and stalled writes wait until then. Open does not change opts, and
// ignores its CompactionScheduler.
//
// opts.CompactionConcurrencyRange must be unset. An upgrade to opts.FormatMajorVersion must not
// rewrite tables, or Open would never return.
func Open(dir string, opts *pebble.Options, delay time.Duration) (*pebble.DB, error) {
	// This constructor makes Pebble's default scheduler, but omits a timer that notices a rising
	// limit of concurrent compactions.
	scheduler := &delayedScheduler{
		CompactionScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(),
	}
	opts = opts.Clone()
	opts.Experimental.CompactionScheduler = scheduler
	opts.EventListener = new(*cmp.Or(opts.EventListener, &pebble.EventListener{}))
	opts.EventListener.EnsureDefaults(cmp.Or[pebble.Logger](opts.Logger, pebble.DefaultLogger))
	reportErr := opts.EventListener.BackgroundError
	opts.EventListener.BackgroundError = func(err error) {
		scheduler.scheduleWakeups()
		reportErr(err)
	}

	db, err := pebble.Open(dir, opts)
	if err != nil {
		return nil, err
	}

	scheduler.mu.Lock()
	scheduler.db = db
	scheduler.mu.Unlock()
	if delay > 0 {
		time.AfterFunc(delay, scheduler.start) // Pebble's scheduler has no permits after Close
	} else {
		scheduler.start()
	}

	return db, nil
}

// A delayedScheduler grants no permits until start is called. Compactions that only delete whole
// tables do not need a permit.
type delayedScheduler struct {
	pebble.CompactionScheduler
	started          atomic.Bool
	remainingWakeups atomic.Int32

	mu sync.Mutex
	db *pebble.DB // nil unless it is open
}

// After a compaction fails, Pebble 2.1.7 avoids its tables for 30 s, or for 5 minutes if they are
// corrupt (tableCompaction.RecordError). It sets no timer for the end of that time. If writes have
// stalled meanwhile, no flush starts another compaction, and they wait for ever.
const (
	wakeInterval = 5 * time.Second
	wakeDuration = 6 * time.Minute
)

// scheduleWakeups makes the database look for a compaction from time to time. Pebble calls it under
// its own lock.
func (s *delayedScheduler) scheduleWakeups() {
	if s.remainingWakeups.Swap(int32(wakeDuration/wakeInterval)) == 0 {
		time.AfterFunc(wakeInterval, s.wake)
	}
}

func (s *delayedScheduler) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.db != nil {
		_ = s.db.NewSnapshot().Close() // closing the oldest snapshot schedules compactions
	}

	if s.remainingWakeups.Add(-1) > 0 {
		time.AfterFunc(wakeInterval, s.wake)
	}
}

// Unregister implements pebble.CompactionScheduler. It is the first step of closing the database.
func (s *delayedScheduler) Unregister() {
	s.mu.Lock()
	s.db = nil
	s.mu.Unlock()
	s.CompactionScheduler.Unregister()
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *delayedScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if !s.started.Load() {
		return false, nil
	}

	return s.CompactionScheduler.TrySchedule()
}

// start allows compactions. A database that was refused does not ask again, but wakes when a permit
// is returned. So start takes the permit and returns it. If the permit is not free, a compaction is
// running and will return it.
func (s *delayedScheduler) start() {
	s.started.Store(true)
	if ok, permit := s.TrySchedule(); ok {
		permit.Done()
	}
}
