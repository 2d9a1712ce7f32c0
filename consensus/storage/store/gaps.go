package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Encryption authenticates each file, but not their combination. Pebble replays a write-ahead log
// even if somebody has deleted the previous one or shortened the manifest. The state would then
// claim entries that it lacks, and Raft would never apply them again. Each batch of an encrypted
// store therefore names its predecessor, and checkGaps follows that chain.

// notePredecessor writes the current applied index and term to the write-ahead log. It does not
// change the state.
func (b *Batch) notePredecessor() {
	if b.err == nil && b.store.cfg.Keys != nil {
		applied, err := b.Load(appliedKey)
		if err == nil {
			err = batchOf(b).LogData(applied, nil)
		}

		b.err = err
	}
}

// checkGaps returns a disk.DamagedError unless the write-ahead logs in dir continue the tables
// without a gap. It changes no data.
func checkGaps(s *Store, dir string) error {
	if s.cfg.Keys == nil {
		return nil
	}

	o := optionsOf(s)
	o.FS = withoutLogs{o.FS}
	o.ReadOnly = true
	o.CacheSize = 1 << 20
	tables, err := pebble.Open(dir, o)
	if err != nil {
		return err
	}
	defer tables.Close() // its lock keeps other processes away from the logs

	applied, _, err := loadApplied(tables)
	if err != nil {
		return err
	}

	logs, err := wal.Scan(wal.Dir{FS: s.cfg.FS, Dirname: dir})
	for i := 0; err == nil && i < len(logs); i++ {
		applied, err = followLog(logs[i], applied)
	}

	return err
}

// followLog returns the applied index after a log. The tables may already contain the log.
func followLog(log wal.LogicalLog, applied uint64) (uint64, error) {
	r := log.OpenForRead()
	defer r.Close()
	for {
		var batch []byte
		next, _, err := r.NextRecord()
		if err == nil {
			batch, err = io.ReadAll(next)
		}

		if errors.Is(err, io.EOF) || record.IsInvalidRecord(err) { // Pebble decides whether a crash explains the end
			return applied, nil
		} else if err != nil {
			return 0, err
		}

		for writes := batchrepr.Read(batch); len(writes) > 0; {
			switch kind, key, value, _, err := writes.Next(); {
			case err != nil:
				return 0, err
			case kind == pebble.InternalKeyKindLogData && indexIn(key) > applied:
				_, path := log.SegmentLocation(0)
				return 0, disk.NewCorruptionError(
					path,
					fmt.Errorf("it continues entry %d, but the earlier files end at entry %d", indexIn(key), applied),
				)
			case kind == pebble.InternalKeyKindSet && bytes.Equal(key, appliedKey):
				applied = max(applied, indexIn(value))
			}
		}
	}
}

// indexIn returns the index in a value of appliedKey, or 0 for none.
func indexIn(value []byte) uint64 {
	if len(value) < 8 {
		return 0
	}

	return binary.BigEndian.Uint64(value)
}

// withoutLogs hides the write-ahead logs.
type withoutLogs struct{ vfs.FS }

// List implements vfs.FS.
func (fs withoutLogs) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") }), err
}
