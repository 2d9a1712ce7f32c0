package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime/debug"

	"github.com/hashicorp/raft"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum covers all fields that Raft acts on. AppendedAt is informational and excluded.
func checksum(e *raft.Log) uint32 {
	var header [18]byte
	header[0] = formatVersion
	binary.BigEndian.PutUint64(header[1:], e.Index)
	binary.BigEndian.PutUint64(header[9:], e.Term)
	header[17] = byte(e.Type)
	return crc32.Update(crc32.Checksum(header[:], castagnoli), castagnoli, e.Data)
}

func checksumExtension(sum uint32) []byte {
	return binary.BigEndian.AppendUint32([]byte{formatVersion}, sum)
}

// catchCorruption runs f and converts a panic or memory fault to a disk.CorruptionError. bbolt maps
// the file and trusts its content.
func (l *Log) catchCorruption(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = disk.NewCorruptionError(l.path, fmt.Errorf("reading the database pages: %v", p))
		} else if errors.Is(err, bbolterrors.ErrIncompatibleValue) {
			// an entry is marked as a nested bucket, which the log never has
			err = disk.NewCorruptionError(l.path, fmt.Errorf("reading the database pages: %w", err))
		}
	}()
	return f()
}

// catchCorruptionValue is like catchCorruption, for a function with a result.
func catchCorruptionValue[T any](l *Log, f func() (T, error)) (result T, err error) {
	err = l.catchCorruption(func() (err error) {
		result, err = f()
		return err
	})

	return result, err
}
