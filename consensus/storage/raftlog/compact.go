package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// CompactResult is the result of Compact.
type CompactResult struct {
	BytesBefore, BytesAfter int64 // size of the file
	Summary                 Summary
}

// A Summary describes the content of a log.
type Summary struct {
	RecordCount           uint64       // entries, including the end record
	FirstIndex, LastIndex uint64       // both zero if the log is empty
	Digest                trust.Digest // SM3 over all keys and values of all buckets
}

// beforeCompactStep is called before each step of Compact. Tests use it to simulate crashes.
var beforeCompactStep = func(name string) error { return nil }

// maxCompactTxBytes limits the bytes per transaction of the copy.
const maxCompactTxBytes = 16 << 20

// compactionPath returns the path of the copy.
func compactionPath(path string) string { return path + ".compacting" }

// Compact replaces the log with a copy that has no free pages. The caller must hold the node's
// lock, so that no process has the log open. Compact verifies every entry first and compares the
// copy with the original. A crash leaves one of the two in place, and the next Open removes an
// unfinished copy.
func Compact(path string) (result CompactResult, err error) {
	if result.BytesBefore, err = fileSize(path); err != nil {
		return result, err
	}

	l := &Log{path: path}
	if result.Summary, err = l.verify(); err != nil {
		return result, err
	}

	if err := l.replaceWithCopy(result.Summary); err != nil {
		return result, fmt.Errorf("compacting the Raft log: %w", err)
	}

	result.BytesAfter, err = fileSize(path)
	return result, err
}

// replaceWithCopy copies the log, and renames the copy over the log if the copy has the summary want.
func (l *Log) replaceWithCopy(want Summary) error {
	got, err := l.copyTo(compactionPath(l.path))
	if err != nil {
		return err
	}

	if got != want {
		return fmt.Errorf("the copy has %d records from %d to %d with digest %s, expected %d from %d to %d with digest %s",
			got.RecordCount, got.FirstIndex, got.LastIndex, got.Digest.Short(), want.RecordCount, want.FirstIndex,
			want.LastIndex, want.Digest.Short())
	}

	if err := beforeCompactStep("rename"); err != nil {
		return err
	}

	if err := os.Rename(compactionPath(l.path), l.path); err != nil {
		return err
	}

	if err := beforeCompactStep("sync"); err != nil {
		return err
	}

	return syncParent(l.path)
}

func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, fmt.Errorf("inspecting the Raft log: %w", err)
	}

	return info.Size(), nil
}

// verify opens the log, reads every entry with its checksum, and closes it.
func (l *Log) verify() (summary Summary, err error) {
	log, err := Open(l.path) // removes leftovers of a crash
	if err != nil {
		return summary, err
	}

	firstIndex, err := log.FirstIndex()
	lastIndex := log.lastIndex.Load()
	if err := errors.Join(err, log.Close()); err != nil {
		return summary, err
	}

	var indexes []uint64
	err = l.withReadOnlyDB(l.path, func(db *bbolt.DB) error {
		return summarize(db, &summary, func(index uint64) { indexes = append(indexes, index) })
	})
	if err != nil {
		return summary, err
	}

	if summary.FirstIndex != firstIndex || summary.LastIndex != lastIndex {
		return summary, disk.NewCorruptionError(
			l.path,
			fmt.Errorf("the log contains entries %d to %d, expected %d to %d",
				summary.FirstIndex, summary.LastIndex, firstIndex, lastIndex),
		)
	}

	if log, err = Open(l.path); err != nil {
		return summary, err
	}

	for _, index := range indexes {
		var e raft.Log
		if err := log.GetLog(index, &e); err != nil {
			return summary, errors.Join(err, log.Close())
		}
	}

	return summary, log.Close()
}

// withReadOnlyDB runs f on a file, which must not be open.
func (l *Log) withReadOnlyDB(path string, f func(*bbolt.DB) error) error {
	return l.catchCorruption(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
		if err != nil {
			return err
		}

		return errors.Join(f(db), db.Close())
	})
}

// summarize stores a description of db in summary and calls onEntry for each log index.
func summarize(db *bbolt.DB, summary *Summary, onEntry func(index uint64)) error {
	h := sm3.New()
	*summary = Summary{}
	hashParts := func(parts ...[]byte) {
		for _, p := range parts {
			h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
			h.Write(p)
		}
	}

	err := db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			hashParts(name)
			return b.ForEach(func(k, v []byte) error {
				hashParts(k, v)
				if string(name) != "logs" || len(k) != 8 {
					return nil
				}

				if key := binary.BigEndian.Uint64(k); key == endRecordKey {
					summary.RecordCount++
				} else if index := key / keysPerEntry; key == entryKey(index) { // not padding
					summary.RecordCount++
					if summary.FirstIndex == 0 {
						summary.FirstIndex = index
					}

					summary.LastIndex = index
					onEntry(index)
				}

				return nil
			})
		})
	})

	h.Sum(summary.Digest[:0])
	return err
}

// copyTo writes and syncs the copy and returns a summary of its content as read back.
func (l *Log) copyTo(path string) (summary Summary, err error) {
	if err := beforeCompactStep("copy"); err != nil {
		return summary, err
	}

	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return summary, err
	}

	err = l.withReadOnlyDB(l.path, func(src *bbolt.DB) error {
		dst, err := bbolt.Open(path, 0o600, boltOptions())
		if err != nil {
			return err
		}

		if err := bbolt.Compact(dst, src, maxCompactTxBytes); err != nil {
			return errors.Join(err, dst.Close())
		}

		return errors.Join(dst.Sync(), dst.Close())
	})
	if err != nil {
		return summary, err
	}

	if err := beforeCompactStep("verify"); err != nil {
		return summary, err
	}

	if err := checkStructure(path); err != nil {
		return summary, err
	}

	err = l.withReadOnlyDB(path, func(db *bbolt.DB) error {
		return summarize(db, &summary, func(uint64) {})
	})
	return summary, err
}
