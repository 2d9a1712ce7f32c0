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

// Sizes is the result of Compact.
type Sizes struct {
	Before, After int64 // bytes of the file
	Content       Content
}

// Content summarizes a log.
type Content struct {
	Records     uint64       // entries, including the end record
	First, Last uint64       // entries; zeros: none
	Digest      trust.Digest // SM3 over all keys and values of all buckets
}

// compactStep is called before each step of Compact. Tests use it to simulate crashes.
var compactStep = func(name string) error { return nil }

// compactTx limits the bytes per transaction of the copy.
const compactTx = 16 << 20

// compacting returns the path of the copy.
func compacting(path string) string { return path + ".compacting" }

// Compact replaces the log with a copy that has no free pages. The caller must hold the node's
// lock, so that no process has the log open. Compact verifies every entry first and compares the
// copy with the original. A crash leaves one of the two in place, and the next Open removes an
// unfinished copy.
func Compact(path string) (s Sizes, err error) {
	if s.Before, err = fileSize(path); err != nil {
		return s, err
	}

	l := &Log{path: path}
	if s.Content, err = l.verify(); err != nil {
		return s, err
	}

	copied, err := l.copyTo(compacting(path))
	if err == nil && copied != s.Content {
		err = fmt.Errorf("the copy has %d records from %d to %d with digest %s, want %d from %d to %d with %s",
			copied.Records, copied.First, copied.Last,
			copied.Digest.Short(), s.Content.Records, s.Content.First, s.Content.Last, s.Content.Digest.Short())
	}

	if err == nil {
		err = compactStep("rename")
	}

	if err == nil {
		err = os.Rename(compacting(path), path)
	}

	if err == nil {
		err = compactStep("sync")
	}

	if err == nil {
		err = syncParent(path)
	}

	if err != nil {
		return s, fmt.Errorf("compacting the Raft log: %w", err)
	}

	s.After, err = fileSize(path)
	return s, err
}

func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, fmt.Errorf("inspecting the Raft log: %w", err)
	}

	return info.Size(), nil
}

// verify opens the log, reads every entry with its checksum, and closes it.
func (l *Log) verify() (c Content, err error) {
	log, err := Open(l.path) // removes leftovers of a crash
	if err != nil {
		return c, err
	}

	first, err := log.FirstIndex()
	last := log.last.Load()
	if err := errors.Join(err, log.Close()); err != nil {
		return c, err
	}

	var indexes []uint64
	err = l.readOnly(l.path, func(db *bbolt.DB) error {
		return walk(db, &c, func(index uint64) { indexes = append(indexes, index) })
	})
	if err != nil {
		return c, err
	}

	if c.First != first || c.Last != last {
		return c, disk.NewCorruptionError(
			l.path,
			fmt.Errorf("it contains entries %d to %d, want %d to %d", c.First, c.Last, first, last),
		)
	}

	if log, err = Open(l.path); err != nil {
		return c, err
	}

	for _, index := range indexes {
		var e raft.Log
		if err := log.GetLog(index, &e); err != nil {
			return c, errors.Join(err, log.Close())
		}
	}

	return c, log.Close()
}

// readOnly runs f on a file, which must not be open.
func (l *Log) readOnly(path string, f func(*bbolt.DB) error) error {
	return l.guard(func() error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: lockWait})
		if err != nil {
			return err
		}

		return errors.Join(f(db), db.Close())
	})
}

// walk summarizes db in c and calls entry for each log index.
func walk(db *bbolt.DB, c *Content, entry func(index uint64)) error {
	h := sm3.New()
	*c = Content{}
	add := func(parts ...[]byte) {
		for _, p := range parts {
			h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
			h.Write(p)
		}
	}

	err := db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			add(name)
			return b.ForEach(func(k, v []byte) error {
				add(k, v)
				if string(name) != "logs" || len(k) != 8 {
					return nil
				}

				if key := binary.BigEndian.Uint64(k); key == endKey {
					c.Records++
				} else if index := key / keysPerEntry; key == keyOf(index) { // not padding
					c.Records++
					if c.First == 0 {
						c.First = index
					}

					c.Last = index
					entry(index)
				}

				return nil
			})
		})
	})

	h.Sum(c.Digest[:0])
	return err
}

// copyTo writes and syncs the copy and returns its content as read back.
func (l *Log) copyTo(path string) (c Content, err error) {
	if err := compactStep("copy"); err != nil {
		return c, err
	}

	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return c, err
	}

	err = l.readOnly(l.path, func(from *bbolt.DB) error {
		to, err := bbolt.Open(path, 0o600, options())
		if err != nil {
			return err
		}

		err = bbolt.Compact(to, from, compactTx)
		if err == nil {
			err = to.Sync()
		}

		return errors.Join(err, to.Close())
	})
	if err == nil {
		err = compactStep("verify")
	}

	if err == nil {
		err = checkStructure(path)
	}

	if err == nil {
		err = l.readOnly(path, func(db *bbolt.DB) error {
			return walk(db, &c, func(uint64) {})
		})
	}

	return c, err
}
