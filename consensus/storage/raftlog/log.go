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
	path   string
	bolt   *raftboltdb.BoltStore
	last   atomic.Uint64 // index of the last entry; 0: none
	recent recent
	stable
}

var (
	_ raft.LogStore    = (*Log)(nil)
	_ raft.StableStore = (*Log)(nil)
)

const format = 1 // of keys, checksums and records

// lockWait is how long Open waits for another process to release the file.
const lockWait = 2 * time.Second

// ErrInUse is returned when another process has the file open.
var ErrInUse = errors.New("another process is using it")

// Open opens or creates the log and removes leftovers of a crash. The caller must hold the node's
// lock, which excludes other processes.
func Open(path string) (*Log, error) { return openSynced(path, true) }

// openSynced is Open with optional syncing. Tests that open many damaged files turn it off.
func openSynced(path string, synced bool) (*Log, error) {
	if err := os.Remove(compacting(path)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("removing an unfinished compaction: %w", err)
	}

	info, err := os.Stat(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("inspecting %s: %w", path, err)
	}

	if err == nil && info.Size() > 0 {
		if err := checkStructure(path); err != nil {
			return nil, err
		}
	}

	l := &Log{path: path}
	err = l.guard(func() (err error) {
		l.bolt, err = raftboltdb.New(raftboltdb.Options{
			Path:                    path,
			BoltOptions:             options(),
			NoSync:                  !synced,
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
		l.bolt.Close()
		return nil, err
	}

	return l, syncParent(path)
}

func options() *bbolt.Options {
	return &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: lockWait}
}

func syncParent(path string) error { return osfile.SyncDir(filepath.Dir(path)) }

// load reads the end record and the stable record, or creates them in a new file.
func (l *Log) load() error {
	last, err := guarded(l, l.bolt.LastIndex)
	if err != nil {
		return err
	}

	known, err := l.loadStable()
	if err != nil {
		return err
	}

	if last == 0 && len(l.values) == 0 { // a crash may have come between the two writes; a used log has a term
		if err := l.storeStable(nil); err != nil {
			return err
		}

		return l.store(nil, 0)
	}

	if last != endKey || !known {
		return disk.NewCorruptionError(
			l.path,
			errors.New(
				"it has no record of its last entry or of its term: it is truncated or was written by another program",
			),
		)
	}

	return l.loadEnd()
}

// loadEnd verifies the end record and removes later entries, which an interrupted DeleteRange may
// leave.
func (l *Log) loadEnd() error {
	var record, entry raft.Log
	if err := l.read(endKey, &record); errors.Is(err, raft.ErrLogNotFound) { // the last key only begins like its key
		return disk.NewCorruptionError(l.path, errors.New("the record of its last entry is missing"))
	} else if err != nil {
		return err
	}

	if len(record.Data) != 12 {
		return disk.NewCorruptionError(l.path, fmt.Errorf("the record of its last entry has %d bytes, want 12", len(record.Data)))
	}

	last := binary.BigEndian.Uint64(record.Data)
	sum := binary.BigEndian.Uint32(record.Data[8:])
	if last > 0 {
		if err := l.read(last, &entry); errors.Is(err, raft.ErrLogNotFound) {
			return disk.NewCorruptionError(l.path, fmt.Errorf("its last entry, %d, is missing", last))
		} else if err != nil {
			return err
		}

		if got := checksum(&entry); got != sum {
			return disk.NewCorruptionError(
				l.path,
				fmt.Errorf("its last entry, %d, has the checksum %08x, want %08x", last, got, sum),
			)
		}
	}

	l.last.Store(last)
	return l.deleteEntries(last+1, maxIndex)
}

// Close closes the file. A second call does nothing.
func (l *Log) Close() error { return l.bolt.Close() }

// Free returns how many bytes of the file are free.
func (l *Log) Free() int64 { return int64(l.bolt.Stats().FreeAlloc) }

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (first uint64, err error) {
	first, err = guarded(l, l.bolt.FirstIndex)
	if first /= keysPerEntry; first > l.last.Load() {
		return 0, err
	}

	return first, err
}

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.last.Load(), nil }

// GetLog implements raft.LogStore. A corrupt entry is a disk.DamagedError.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	if index > l.last.Load() {
		return raft.ErrLogNotFound
	}

	if l.recent.load(index, entry) {
		return nil
	}

	return l.read(index, entry)
}

func (l *Log) read(index uint64, entry *raft.Log) error {
	*entry = raft.Log{} // the decoder would write into its data, which the cache may share
	if err := l.guard(func() error { return l.bolt.GetLog(keyOf(index), entry) }); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) || disk.IsCorrupt(err) {
			return err
		}

		return disk.NewCorruptionError(l.path, fmt.Errorf("reading entry %d: %w", index, err))
	}

	key := entry.Index
	entry.Index = index
	switch sum := entry.Extensions; {
	case key != keyOf(index):
		return disk.NewCorruptionError(l.path, fmt.Errorf("key %d contains the record of key %d", keyOf(index), key))
	case len(sum) != 5 || sum[0] != format:
		return disk.NewCorruptionError(l.path, fmt.Errorf("entry %d has no checksum of format %d", index, format))
	case binary.BigEndian.Uint32(sum[1:]) != checksum(entry):
		return disk.NewCorruptionError(
			l.path,
			fmt.Errorf("entry %d has the checksum %08x, want %08x", index, checksum(entry), sum[1:]),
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

	last := entries[len(entries)-1].Index
	for _, e := range entries {
		if e.Index == 0 || e.Index > min(last, maxIndex) || len(e.Extensions) > 0 {
			return fmt.Errorf(
				"storing entry %d before %d with %d bytes of extensions: want ascending entries without extensions",
				e.Index, last, len(e.Extensions),
			)
		}
	}

	return l.store(entries, last)
}

// store writes entries and an end record with the index last and the checksum of the final entry.
func (l *Log) store(entries []*raft.Log, last uint64) error {
	stored := make([]*raft.Log, 0, len(entries)+keysPerEntry)
	end := binary.BigEndian.AppendUint64(nil, last)
	var sum uint32
	size := 0
	for _, e := range entries {
		encrypted := *e // the caller still uses e
		sum = checksum(e)
		encrypted.Index = keyOf(e.Index)
		encrypted.Extensions = extension(sum)
		stored = append(stored, &encrypted)
		size = size + len(e.Data)
	}

	if size > padAbove {
		stored = appendPadding(stored, last)
	}

	record := raft.Log{Index: endKey, Type: raft.LogNoop, Data: binary.BigEndian.AppendUint32(end, sum)}
	record.Extensions = extension(checksum(&record))
	if err := l.guard(func() error { return l.bolt.StoreLogs(append(stored, &record)) }); err != nil {
		return err
	}

	l.recent.add(entries)
	l.last.Store(last)
	return nil
}

// DeleteRange implements raft.LogStore. When it removes the tail, it updates the end record first,
// so that Open can finish after a crash.
func (l *Log) DeleteRange(low, high uint64) error {
	l.recent.dropThrough(high)
	last := l.last.Load()
	if high >= last && low <= last {
		if err := l.endBefore(low); err != nil {
			return err
		}
	}

	return l.deleteEntries(low, high)
}

// endBefore makes the entry before low the last one. If it is missing, the log becomes empty.
func (l *Log) endBefore(low uint64) error {
	var e raft.Log
	err := l.read(low-1, &e)
	if errors.Is(err, raft.ErrLogNotFound) {
		return l.store(nil, 0)
	}

	if err != nil {
		return err
	}

	return l.store([]*raft.Log{&e}, low-1)
}
