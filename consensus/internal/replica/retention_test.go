package replica

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/storage/raftlog"
)

// The log file stays small while eight times its limit is written, with restarts. No entry is
// deleted while the state cannot be synced.
func TestLogFileStaysSmall(t *testing.T) {
	const (
		limit   = 3 << 19
		entries = 64
	)
	path := filepath.Join(t.TempDir(), "log.db")
	file, err := raftlog.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	var last, durable uint64
	var r *logRetention
	log := &failStopLog{
		LogStore:     file,
		onFailure:    func(err error) { t.Error(err) },
		durableIndex: func() uint64 { return durable },
		pins:         new(logPinSet),
	}
	appendEntries := func() error {
		var logs []*raft.Log
		for range entries / retentionSteps {
			last++
			logs = append(logs, &raft.Log{Index: last, Term: 1, Data: make([]byte, limit/entries-entryOverhead)})
		}

		return errors.Join(log.StoreLogs(logs), r.recordApplied(logs))
	}

	for i := range 8 * retentionSteps {
		if i%20 == 0 {
			r = &logRetention{
				log:      log,
				maxBytes: limit,
				syncState: func() error {
					durable = last
					return nil
				},
			}
		}

		if err := appendEntries(); err != nil {
			t.Fatal(err)
		}

		if first, _ := log.FirstIndex(); last-first+1 != min(last, entries-entries/retentionSteps) {
			t.Fatalf("the log has entries %d to %d, want seven eighths of %d", first, last, entries)
		}
	}

	if info, _ := os.Stat(path); info.Size() > 3*limit {
		t.Errorf("the file has %d bytes, want at most %d", info.Size(), 3*limit)
	}

	before, _ := log.FirstIndex()
	r.syncState = func() error { return io.ErrShortWrite }
	err = appendEntries()
	if first, _ := log.FirstIndex(); err == nil || first != before {
		t.Errorf("after a failed sync: first entry %d, %v, want %d and an error", first, err, before)
	}
}

// A snapshot transfer keeps the entries that its receiver will need from being deleted, unless the
// transfer fails or the receiver stalls or falls too far behind. A case sends some of the
// snapshot's two bytes, lets the log gain bytes, and has the receiver read entries up to an index.
func TestSnapshotTransferPinsEntries(t *testing.T) {
	const (
		snapshot = 100
		last     = 1000
	)
	log := raft.NewInmemStore()
	_ = log.StoreLog(&raft.Log{Index: last})
	for name, c := range map[string]struct {
		sentBytes, logGrowth int64
		closed               bool
		readUpTo             uint64
		wait                 time.Duration
		want                 uint64
	}{
		"a long transfer":      {sentBytes: 1, readUpTo: last, wait: time.Hour, want: snapshot - 1},
		"a failed transfer":    {sentBytes: 1, closed: true, want: last},
		"too far behind":       {sentBytes: 1, logGrowth: minPinBudget, want: last},
		"installed":            {sentBytes: 2, closed: true, want: snapshot - 1},
		"catching up":          {sentBytes: 2, closed: true, readUpTo: 500, want: 499 - pinMarginEntries},
		"caught up":            {sentBytes: 2, closed: true, readUpTo: last, want: last - 1 - pinMarginEntries},
		"the receiver stopped": {sentBytes: 2, closed: true, readUpTo: 500, wait: 2 * pinIdleTimeout, want: last},
	} {
		synctest.Test(t, func(t *testing.T) {
			var s logPinSet
			archive := s.add(&raft.SnapshotMeta{Index: snapshot, Size: 2}, io.NopCloser(strings.NewReader("ab")))
			_, _ = io.CopyN(io.Discard, archive, c.sentBytes)
			if c.closed {
				archive.Close()
			}

			s.charge(c.logGrowth)
			for index := range c.readUpTo {
				s.advance(&raft.Log{Index: index + 1}, log)
			}

			time.Sleep(c.wait)
			if got := s.lastDeletableIndex(last); got != c.want {
				t.Errorf("lastDeletableIndex(%s) = %d, want %d", name, got, c.want)
			}
		})
	}
}
