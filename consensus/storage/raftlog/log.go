package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// A Log implements raft.LogStore and raft.StableStore in one file.
type Log struct {
	path      string
	bolt      *raftboltdb.BoltStore
	lastIndex atomic.Uint64 // 0 if the log is empty
	cache     entryCache
	stableCache
}

var (
	_ raft.LogStore    = (*Log)(nil)
	_ raft.StableStore = (*Log)(nil)
)

const formatVersion = 1 // of keys, checksums and records

// lockTimeout is how long Open waits for another process to release the file.
const lockTimeout = 2 * time.Second

// ErrInUse is returned when another process has the file open.
var ErrInUse = errors.New("in use by another process")

// Open opens or creates the log and removes leftovers of a crash. The caller must hold the node's
// lock, which excludes other processes.
func Open(path string) (*Log, error) { return openLog(path, true) }

// openLog is Open with optional syncing. Tests that open many corrupt files turn it off.
func openLog(path string, syncWrites bool) (*Log, error) {
	if err := os.Remove(compactionPath(path)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("removing an unfinished compaction: %w", err)
	}

	info, err := os.Stat(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("inspecting %s: %w", path, err)
	}

	if hasContent := err == nil && info.Size() > 0; hasContent {
		if err := checkStructure(path); err != nil {
			return nil, err
		}
	}

	l := &Log{path: path}
	err = l.catchCorruption(func() (err error) {
		l.bolt, err = raftboltdb.New(raftboltdb.Options{
			Path:                    path,
			BoltOptions:             boltOptions(),
			NoSync:                  !syncWrites,
			MsgpackUseNewTimeFormat: true,
		})
		return err
	})
	if err != nil {
		if errors.Is(err, bbolterrors.ErrTimeout) {
			err = fmt.Errorf("opening %s: %w", path, ErrInUse)
		}

		return nil, err
	}

	if err := l.load(); err != nil {
		_ = l.bolt.Close()
		return nil, err
	}

	return l, syncParent(path)
}

func boltOptions() *bbolt.Options {
	return &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: lockTimeout}
}

func syncParent(path string) error { return osfile.SyncDir(filepath.Dir(path)) }

// load reads the end record and the stable record, or creates them in a new file.
func (l *Log) load() error {
	lastKey, err := catchCorruptionValue(l, l.bolt.LastIndex)
	if err != nil {
		return err
	}

	hasStableRecord, err := l.loadStableRecord()
	if err != nil {
		return err
	}

	// A crash may have occurred between the two writes below. A log that has been used has a term.
	if lastKey == 0 && len(l.stableValues) == 0 {
		if err := l.storeStableRecord(nil); err != nil {
			return err
		}

		return l.writeEntries(nil, 0)
	}

	if lastKey != endRecordKey || !hasStableRecord {
		return disk.NewCorruptionError(
			l.path,
			errors.New("the record of the last entry or of the term is missing; the file is truncated or was written by another program"),
		)
	}

	return l.loadEndRecord()
}

// loadEndRecord verifies the end record and removes later entries, which an interrupted DeleteRange
// may leave.
func (l *Log) loadEndRecord() error {
	var endRecord, lastEntry raft.Log
	// The last key merely starts with endRecordKey.
	if err := l.readEntry(endRecordKey, &endRecord); errors.Is(err, raft.ErrLogNotFound) {
		return disk.NewCorruptionError(l.path, errors.New("the record of the last entry is missing"))
	} else if err != nil {
		return err
	}

	if len(endRecord.Data) != 12 {
		return disk.NewCorruptionError(
			l.path,
			fmt.Errorf("the record of the last entry has %d bytes, expected 12", len(endRecord.Data)),
		)
	}

	lastIndex := binary.BigEndian.Uint64(endRecord.Data)
	expectedSum := binary.BigEndian.Uint32(endRecord.Data[8:])
	if lastIndex > 0 {
		if err := l.readEntry(lastIndex, &lastEntry); errors.Is(err, raft.ErrLogNotFound) {
			return disk.NewCorruptionError(l.path, fmt.Errorf("the last entry (%d) is missing", lastIndex))
		} else if err != nil {
			return err
		}

		if actualSum := checksum(&lastEntry); actualSum != expectedSum {
			return disk.NewCorruptionError(
				l.path,
				fmt.Errorf("checksum mismatch in the last entry (%d): got %08x, expected %08x",
					lastIndex, actualSum, expectedSum),
			)
		}
	}

	l.lastIndex.Store(lastIndex)
	return l.deleteEntries(lastIndex+1, maxIndex)
}

// Close closes the file. A second call does nothing.
func (l *Log) Close() error { return l.bolt.Close() }

// FreeBytes returns how many bytes of the file are free.
func (l *Log) FreeBytes() int64 { return int64(l.bolt.Stats().FreeAlloc) }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (index uint64, err error) {
	index, err = catchCorruptionValue(l, l.bolt.FirstIndex)
	if index /= keysPerEntry; index > l.lastIndex.Load() {
		return 0, err
	}

	return index, err
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.lastIndex.Load(), nil }

// GetLog implements raft.LogStore. A corrupt entry is a disk.CorruptionError.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	if index > l.lastIndex.Load() {
		return raft.ErrLogNotFound
	}

	if l.cache.load(index, entry) {
		return nil
	}

	return l.readEntry(index, entry)
}

func (l *Log) readEntry(index uint64, entry *raft.Log) error {
	*entry = raft.Log{} // the decoder would write into the entry's old data, which the cache may share
	if err := l.catchCorruption(func() error { return l.bolt.GetLog(entryKey(index), entry) }); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) || disk.IsCorrupt(err) {
			return err
		}

		return disk.NewCorruptionError(l.path, fmt.Errorf("reading entry %d: %w", index, err))
	}

	key := entry.Index
	entry.Index = index
	switch extension := entry.Extensions; {
	case key != entryKey(index):
		return disk.NewCorruptionError(
			l.path,
			fmt.Errorf("key mismatch: key %d contains the record for key %d", entryKey(index), key),
		)
	case len(extension) != 5 || extension[0] != formatVersion:
		return disk.NewCorruptionError(
			l.path,
			fmt.Errorf("entry %d has no checksum of format %d", index, formatVersion),
		)
	case binary.BigEndian.Uint32(extension[1:]) != checksum(entry):
		return disk.NewCorruptionError(
			l.path,
			fmt.Errorf("checksum mismatch in entry %d: got %08x, expected %08x", index, checksum(entry), extension[1:]),
		)
	}

	entry.Extensions = nil
	return nil
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore. The write is atomic and durable.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}

	lastIndex := entries[len(entries)-1].Index
	for _, e := range entries {
		if e.Index == 0 || e.Index > min(lastIndex, maxIndex) || len(e.Extensions) > 0 {
			return fmt.Errorf("storing entry %d before %d with %d bytes of extensions: entries must be in ascending order and have no extensions",
				e.Index, lastIndex, len(e.Extensions))
		}
	}

	return l.writeEntries(entries, lastIndex)
}

// writeEntries writes entries and an end record with lastIndex and the checksum of the final entry.
func (l *Log) writeEntries(entries []*raft.Log, lastIndex uint64) error {
	records := make([]*raft.Log, 0, len(entries)+keysPerEntry)
	endData := binary.BigEndian.AppendUint64(nil, lastIndex)
	var sum uint32
	size := 0
	for _, e := range entries {
		record := *e // the caller still uses e
		sum = checksum(e)
		record.Index = entryKey(e.Index)
		record.Extensions = checksumExtension(sum)
		records = append(records, &record)
		size += len(e.Data)
	}

	if size > paddingThreshold {
		records = appendPadding(records, lastIndex)
	}

	endRecord := raft.Log{Index: endRecordKey, Type: raft.LogNoop, Data: binary.BigEndian.AppendUint32(endData, sum)}
	endRecord.Extensions = checksumExtension(checksum(&endRecord))
	if err := l.catchCorruption(func() error { return l.bolt.StoreLogs(append(records, &endRecord)) }); err != nil {
		return err
	}

	l.cache.add(entries)
	l.lastIndex.Store(lastIndex)
	return nil
}

// DeleteRange implements raft.LogStore. When it removes the tail, it updates the end record first,
// so that Open can finish after a crash.
func (l *Log) DeleteRange(low, high uint64) error {
	l.cache.dropThrough(high)
	lastIndex := l.lastIndex.Load()
	if high >= lastIndex && low <= lastIndex {
		if err := l.setEndBefore(low); err != nil {
			return err
		}
	}

	return l.deleteEntries(low, high)
}

// setEndBefore makes the entry before low the last one. If it is missing, the log becomes empty.
func (l *Log) setEndBefore(low uint64) error {
	var e raft.Log
	err := l.readEntry(low-1, &e)
	if errors.Is(err, raft.ErrLogNotFound) {
		return l.writeEntries(nil, 0)
	}

	if err != nil {
		return err
	}

	return l.writeEntries([]*raft.Log{&e}, low-1)
}
