package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/hutong-project/hutong/consensus/disk"
)

// A Log is raft.LogStore and raft.StableStore over one file.
type Log struct {
	path string
	bolt *raftboltdb.BoltStore
	last atomic.Uint64 // index of the last entry; 0: none
	stable
}

var (
	_ raft.LogStore    = (*Log)(nil)
	_ raft.StableStore = (*Log)(nil)
)

const (
	format = 1 // of checksums and records

	endKey = math.MaxUint64 // where the record of the last entry stands: after all of them
)

// lockWait is how long Open waits for another process to let go of the file.
const lockWait = 2 * time.Second

// ErrInUse is returned when another process has the file open.
var ErrInUse = errors.New("another process is using it")

// Open opens the log, or makes an empty one, and removes what a crash left beside it. No other process may have it open:
// the caller holds a lock that all of them take first.
func Open(path string) (*Log, error) { return openSynced(path, true) }

// openSynced is Open; without synced nothing is made durable, for tests that look at many damaged files.
func openSynced(path string, synced bool) (*Log, error) {
	if err := os.Remove(compacting(path)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("removing an unfinished compaction: %w", err)
	}
	info, err := os.Stat(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("looking at %s: %w", path, err)
	}
	if err == nil && info.Size() > 0 {
		if err := checkStructure(path); err != nil {
			return nil, err
		}
	}
	l := &Log{path: path}
	if err := l.guard(func() (err error) {
		l.bolt, err = raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options(), NoSync: !synced, MsgpackUseNewTimeFormat: true})
		return err
	}); err != nil {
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

func syncParent(path string) error {
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// load reads the records, and makes those of a new file.
func (l *Log) load() error {
	last, err := guarded(l, l.bolt.LastIndex)
	if err != nil {
		return err
	}
	known, err := l.loadStable()
	if err != nil {
		return err
	}
	if last == 0 && !known {
		if err := l.storeStable(nil); err != nil {
			return err
		}
		return l.store(nil, 0)
	}
	if last != endKey || !known {
		return disk.Damaged(l.path, errors.New("it has no record of its last entry, or of its term: it was cut, or written by a version without checksums"))
	}
	return l.loadEnd()
}

// loadEnd reads the record of the last entry, and removes entries after it: of a removal that was cut off.
func (l *Log) loadEnd() error {
	var record, entry raft.Log
	if err := l.read(endKey, &record); err != nil {
		return err
	}
	if len(record.Data) != 12 {
		return disk.Damaged(l.path, fmt.Errorf("the record of its last entry has %d bytes, want 12", len(record.Data)))
	}
	last, sum := binary.BigEndian.Uint64(record.Data), binary.BigEndian.Uint32(record.Data[8:])
	if last > 0 {
		if err := l.read(last, &entry); errors.Is(err, raft.ErrLogNotFound) {
			return disk.Damaged(l.path, fmt.Errorf("its last entry, %d, is missing", last))
		} else if err != nil {
			return err
		}
		if got := checksum(&entry); got != sum {
			return disk.Damaged(l.path, fmt.Errorf("its last entry, %d, has the checksum %08x, want %08x", last, got, sum))
		}
	}
	l.last.Store(last)
	return l.guard(func() error { return l.bolt.DeleteRange(last+1, endKey-1) })
}

// Close closes the file. A second call does nothing.
func (l *Log) Close() error { return l.bolt.Close() }

// Free returns how many bytes of the file are free.
func (l *Log) Free() int64 { return int64(l.bolt.Stats().FreeAlloc) }

// FirstIndex is raft.LogStore's.
func (l *Log) FirstIndex() (first uint64, err error) {
	first, err = guarded(l, l.bolt.FirstIndex)
	if first == endKey || first > l.last.Load() {
		return 0, err
	}
	return first, err
}

// LastIndex is raft.LogStore's.
func (l *Log) LastIndex() (uint64, error) { return l.last.Load(), nil }

// GetLog is raft.LogStore's. What is not as it was stored is a disk.DamagedError.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	if index > l.last.Load() {
		return raft.ErrLogNotFound
	}
	return l.read(index, entry)
}

func (l *Log) read(index uint64, entry *raft.Log) error {
	if err := l.guard(func() error { return l.bolt.GetLog(index, entry) }); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) || disk.IsDamaged(err) {
			return err
		}
		return disk.Damaged(l.path, fmt.Errorf("reading entry %d: %w", index, err))
	}
	switch sum := entry.Extensions; {
	case entry.Index != index:
		return disk.Damaged(l.path, fmt.Errorf("under entry %d stands entry %d", index, entry.Index))
	case len(sum) != 5 || sum[0] != format:
		return disk.Damaged(l.path, fmt.Errorf("entry %d has no checksum of format %d", index, format))
	case binary.BigEndian.Uint32(sum[1:]) != checksum(entry):
		return disk.Damaged(l.path, fmt.Errorf("entry %d has the checksum %08x, it says %08x", index, checksum(entry), sum[1:]))
	}
	entry.Extensions = nil
	return nil
}

// StoreLog is raft.LogStore's.
func (l *Log) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs is raft.LogStore's: all are on the disk when it returns, or none is.
func (l *Log) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	last := entries[len(entries)-1].Index
	for _, e := range entries {
		if e.Index == 0 || e.Index > last || len(e.Extensions) > 0 {
			return fmt.Errorf("storing entry %d before %d with %d bytes of extensions: out of order, or not ours", e.Index, last, len(e.Extensions))
		}
	}
	return l.store(entries, last)
}

// store writes entries and the record that last is the last one, whose checksum is that of the end of entries.
func (l *Log) store(entries []*raft.Log, last uint64) error {
	stored := make([]*raft.Log, 0, len(entries)+1)
	end := binary.BigEndian.AppendUint64(nil, last)
	var sum uint32
	for _, e := range entries {
		sealed := *e // the caller's goes on being used
		sum = checksum(e)
		sealed.Extensions = extension(sum)
		stored = append(stored, &sealed)
	}
	record := raft.Log{Index: endKey, Type: raft.LogNoop, Data: binary.BigEndian.AppendUint32(end, sum)}
	record.Extensions = extension(checksum(&record))
	if err := l.guard(func() error { return l.bolt.StoreLogs(append(stored, &record)) }); err != nil {
		return err
	}
	l.last.Store(last)
	return nil
}

// DeleteRange is raft.LogStore's. Where it takes the end of the log, the record of the last entry goes first: what a crash
// then leaves of the entries is removed by Open.
func (l *Log) DeleteRange(low, high uint64) error {
	high = min(high, endKey-1)
	last := l.last.Load()
	if high >= last && low <= last {
		if err := l.endBefore(low); err != nil {
			return err
		}
	}
	return l.guard(func() error { return l.bolt.DeleteRange(low, high) })
}

// endBefore makes the entry before low the last one; none where it is missing.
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
