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
// claim entries that it does not contain, and Raft would never apply them again. Each batch of an
// encrypted store therefore names its predecessor, and checkWALGaps follows that chain.

// logPreviousApplied writes the current applied index and term to the write-ahead log. It does not
// change the state.
func (b *Batch) logPreviousApplied() {
	if b.err != nil {
		return
	}

	if b.store.cfg.Keys == nil {
		return // only an encrypted store is checked for gaps
	}

	appliedValue, err := b.Load(lastAppliedKey)
	if err != nil {
		b.err = err
		return
	}

	b.err = batchOf(b).LogData(appliedValue, nil)
}

// checkWALGaps returns a disk.CorruptionError unless the write-ahead logs in dir continue the
// tables without a gap. It changes no data.
func checkWALGaps(s *Store, dir string) error {
	if s.cfg.Keys == nil {
		return nil
	}

	opts := newPebbleOptions(s)
	opts.FS = walHidingFS{opts.FS}
	opts.ReadOnly = true
	opts.CacheSize = 1 << 20
	tablesOnlyDB, err := pebble.Open(dir, opts)
	if err != nil {
		return err
	}
	defer tablesOnlyDB.Close() // its lock keeps other processes away from the logs

	appliedIndex, _, err := loadLastApplied(tablesOnlyDB)
	if err != nil {
		return err
	}

	logs, err := wal.Scan(wal.Dir{FS: s.cfg.FS, Dirname: dir})
	if err != nil {
		return err
	}

	for _, log := range logs {
		if appliedIndex, err = scanWAL(log, appliedIndex); err != nil {
			return err
		}
	}

	return nil
}

// scanWAL returns the applied index after a log. The tables may already contain the log.
func scanWAL(log wal.LogicalLog, appliedIndex uint64) (uint64, error) {
	r := log.OpenForRead()
	defer r.Close()
	for {
		batch, err := readWALRecord(r)
		if errors.Is(err, io.EOF) || record.IsInvalidRecord(err) { // Pebble decides whether a crash explains the end
			return appliedIndex, nil
		} else if err != nil {
			return 0, err
		}

		for writes := batchrepr.Read(batch); len(writes) > 0; {
			switch kind, key, value, _, err := writes.Next(); {
			case err != nil:
				return 0, err
			case kind == pebble.InternalKeyKindLogData && decodeAppliedIndex(key) > appliedIndex:
				_, path := log.SegmentLocation(0)
				return 0, disk.NewCorruptionError(
					path,
					fmt.Errorf("the write-ahead log continues from entry %d, but the earlier files end at entry %d",
						decodeAppliedIndex(key), appliedIndex),
				)
			case kind == pebble.InternalKeyKindSet && bytes.Equal(key, lastAppliedKey):
				appliedIndex = max(appliedIndex, decodeAppliedIndex(value))
			}
		}
	}
}

func readWALRecord(r wal.Reader) ([]byte, error) {
	recordReader, _, err := r.NextRecord()
	if err != nil {
		return nil, err
	}

	return io.ReadAll(recordReader)
}

// decodeAppliedIndex returns the index in a value of lastAppliedKey, or 0 for none.
func decodeAppliedIndex(value []byte) uint64 {
	if len(value) < 8 {
		return 0
	}

	return binary.BigEndian.Uint64(value)
}

// walHidingFS hides the write-ahead logs.
type walHidingFS struct{ vfs.FS }

// List implements vfs.FS.
func (fs walHidingFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") }), err
}
