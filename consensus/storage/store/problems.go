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
	SlowOperations   uint64 // file operations of more than five seconds
	WriteStalls      uint64 // times that writes had to wait for flushes or compactions

	Stalled     bool   // writes are stalled now
	LastError   string // the last background error, if any
	LastErrorAt time.Time
	LastSlowAt  time.Time // when the disk was last reported slow
}

// problemCollector collects reports. Pebble reports from any goroutine while holding locks, so
// nothing here may block.
type problemCollector struct {
	mu      sync.Mutex
	summary Problems
}

// Problems returns the problems reported so far.
func (s *Store) Problems() Problems {
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	return s.problems.summary
}

func (c *problemCollector) update(f func(*Problems)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.summary)
}

// Pebble immediately retries a compaction of a corrupt table, which would occupy a core and flood
// the log until the process has stopped. After a number of reports, each read of corrupt data is
// therefore delayed.
const (
	corruptionsBeforeDelay = 16
	corruptionDelay        = 200 * time.Millisecond
)

// newEventListener returns a listener that counts and logs Pebble's events, and forwards background
// errors and corruption.
func newEventListener(s *Store) *pebble.EventListener {
	var corruptionCount atomic.Int64
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			s.problems.update(func(p *Problems) {
				p.BackgroundErrors++
				p.LastError = err.Error()
				p.LastErrorAt = time.Now()
			})

			s.cfg.Logger.Error("a background operation of the state database failed", "error", err)
			if s.cfg.OnBackgroundError != nil {
				s.cfg.OnBackgroundError(err)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			err := disk.NewCorruptionError(info.Path, info.Details)
			s.cfg.Logger.Error("a state database file is corrupt", "error", err)
			if s.cfg.OnCorruption != nil {
				s.cfg.OnCorruption(err)
			}

			if corruptionCount.Add(1) > corruptionsBeforeDelay {
				time.Sleep(corruptionDelay)
			}
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			s.problems.update(func(p *Problems) {
				p.WriteStalls++
				p.Stalled = true
			})

			s.cfg.Logger.Warn("writes to the state database are stalled", "reason", info.Reason)
		},
		WriteStallEnd: func() { s.problems.update(func(p *Problems) { p.Stalled = false }) },
	}
}

// slowDiskThreshold is how long an operation on a file may take before it is reported.
const slowDiskThreshold = 5 * time.Second

func (s *Store) reportSlowDisk(info vfs.DiskSlowInfo) {
	s.problems.update(func(p *Problems) {
		p.SlowOperations++
		p.LastSlowAt = time.Now()
	})

	s.cfg.Logger.Warn("the disk is slow",
		"file", info.Path, "operation", info.OpType.String(), "duration", info.Duration)
}

// Usage contains the database's resource usage.
type Usage struct {
	DiskBytes      uint64 // all files, including those that readers still hold
	MemTableBytes  uint64
	L0Files        int64
	CompactionDebt uint64 // bytes that compactions still have to rewrite
}

// Usage returns the usage of the current database, or zeros after Close.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	db := s.db
	if s.closed {
		s.mu.Unlock()
		return Usage{}
	}

	db.refCount.Add(1)
	s.mu.Unlock()
	defer db.release()

	m := dbOf(db).Metrics()
	return Usage{
		DiskBytes:      m.DiskSpaceUsage(),
		MemTableBytes:  m.MemTable.Size,
		L0Files:        m.Levels[0].TablesCount,
		CompactionDebt: m.Compact.EstimatedDebt,
	}
}
