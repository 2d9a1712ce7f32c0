// Package pebbledb opens Pebble databases without waiting for compactions.
//
// pebble.Open replays the write-ahead log and flushes it. The flush may start a compaction, and pebble.Open then waits for its end.
// docs/decisions/0057 has the measurements.
package pebbledb

import (
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Open is pebble.Open, but compactions start only when the database has been open for delay, which may be 0. Manual compactions and
// stalled writes wait until then. Open does not change o, and ignores its CompactionScheduler.
//
// o.CompactionConcurrencyRange must be unset. An upgrade to o.FormatMajorVersion must not rewrite tables, or Open would never return.
func Open(dir string, o *pebble.Options, delay time.Duration) (*pebble.DB, error) {
	// This constructor makes Pebble's default scheduler, but omits a timer that notices a rising limit of concurrent compactions.
	s := &scheduler{CompactionScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
	o = o.Clone()
	o.Experimental.CompactionScheduler = s
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	if delay > 0 {
		time.AfterFunc(delay, s.start) // Pebble's scheduler has no permits after Close
	} else {
		s.start()
	}
	return db, nil
}

// A scheduler gives no permits until start. Compactions that only delete whole tables need none.
type scheduler struct {
	pebble.CompactionScheduler
	started atomic.Bool
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if !s.started.Load() {
		return false, nil
	}
	return s.CompactionScheduler.TrySchedule()
}

// start allows compactions. A database that was refused does not ask again, but wakes when a permit is returned. So start takes the
// permit and returns it. If the permit is not free, a compaction is running and will return it.
func (s *scheduler) start() {
	s.started.Store(true)
	if ok, permit := s.TrySchedule(); ok {
		permit.Done()
	}
}
