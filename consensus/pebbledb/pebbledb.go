// Package pebbledb opens Pebble databases without waiting for compactions.
//
// pebble.Open replays the write-ahead log and flushes it. The flush may start a compaction, and pebble.Open then waits for its end.
// docs/decisions/0057 has the measurements.
package pebbledb

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Open is pebble.Open, but compactions start only when the database is open, and run in the background. It does not change o, and
// ignores its CompactionScheduler.
func Open(dir string, o *pebble.Options) (*pebble.DB, error) {
	// This is Pebble's default scheduler without its timer. The timer only notices a limit of concurrent compactions that rises.
	s := &scheduler{CompactionScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
	o = o.Clone()
	o.Experimental.CompactionScheduler = s
	db, err := pebble.Open(dir, o)
	if err == nil {
		s.start()
	}
	return db, err
}

// A scheduler refuses all compactions until start.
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

// start allows compactions. A database that was refused does not ask again, but gets its turn when a permit is returned. If no permit
// is free, a compaction is running and will return one.
func (s *scheduler) start() {
	s.started.Store(true)
	if ok, permit := s.TrySchedule(); ok {
		permit.Done()
	}
}
