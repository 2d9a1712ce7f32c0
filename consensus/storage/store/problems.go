package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Problems summarizes the problems that Pebble has reported since the Store was opened.
type Problems struct {
	BackgroundErrors uint64 // flushes and compactions that failed; they are tried again
	SlowDisk         uint64 // file operations of more than five seconds
	Stalls           uint64 // times that writes had to wait for flushes or compactions

	Stalled   bool      // writes are stalled now
	LastError string    // the last background error; empty: none
	ErrorAt   time.Time // when it was reported
	SlowAt    time.Time // when the disk was last reported slow
}

// problemCollector collects reports. Pebble reports from any goroutine while holding locks, so
// nothing here may block.
type problemCollector struct {
	mu  sync.Mutex
	now Problems
}

// Problems returns the problems reported so far.
func (s *Store) Problems() Problems {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	return s.problems.now
}

func (t *problemCollector) note(f func(*Problems)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.now)
}

// Pebble retries a compaction of a damaged table at once, which would occupy a core and flood the log
// until the process has stopped. After some reports, each read of damaged data is therefore delayed.
const (
	promptDamages = 16
	damagePause   = 200 * time.Millisecond
)

// listenerOf counts and logs Pebble's events and forwards background errors and corruption.
func listenerOf(s *Store) *pebble.EventListener {
	var damages atomic.Int64
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			s.problems.note(func(t *Problems) {
				t.BackgroundErrors++
				t.LastError = err.Error()
				t.ErrorAt = time.Now()
			})

			s.cfg.Logger.Error("the state's background work failed", "error", err)
			if s.cfg.Background != nil {
				s.cfg.Background(err)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			err := disk.NewCorruptionError(info.Path, info.Details)
			s.cfg.Logger.Error("a file of the state is damaged", "error", err)
			if s.cfg.Damaged != nil {
				s.cfg.Damaged(err)
			}

			if damages.Add(1) > promptDamages {
				time.Sleep(damagePause)
			}
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			s.problems.note(func(t *Problems) {
				t.Stalls++
				t.Stalled = true
			})

			s.cfg.Logger.Warn("writes of the state are stalled", "reason", info.Reason)
		},
		WriteStallEnd: func() { s.problems.note(func(t *Problems) { t.Stalled = false }) },
	}
}

// slowDisk is how long an operation on a file may take before it is reported.
const slowDisk = 5 * time.Second

func (s *Store) diskSlow(info vfs.DiskSlowInfo) {
	s.problems.note(func(t *Problems) {
		t.SlowDisk++
		t.SlowAt = time.Now()
	})

	s.cfg.Logger.Warn("the disk is slow",
		"file", info.Path, "operation", info.OpType.String(), "duration", info.Duration)
}

// Size contains the database's resource usage.
type Size struct {
	DiskBytes      uint64 // all files, those that readers still hold included
	MemTableBytes  uint64
	L0Files        int64
	CompactionDebt uint64 // bytes that compactions still have to rewrite
}

// Size returns the usage of the current database, or zeros after Close.
func (s *Store) Size() Size {
	s.mu.Lock()
	db := s.db
	if s.closed {
		s.mu.Unlock()
		return Size{}
	}

	db.users.Add(1)
	s.mu.Unlock()
	defer db.release()

	m := dbOf(db).Metrics()
	return Size{
		DiskBytes:      m.DiskSpaceUsage(),
		MemTableBytes:  m.MemTable.Size,
		L0Files:        m.Levels[0].TablesCount,
		CompactionDebt: m.Compact.EstimatedDebt,
	}
}
