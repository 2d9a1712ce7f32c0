package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust"
)

// stableCache caches Raft's stored term and vote.
type stableCache struct {
	mu           sync.Mutex
	stableValues map[string][]byte
}

// stableKey is the key of the single record with all values: format (1); for each key in order its
// length (1), the key, the value's length (2) and the value; CRC-32C of all preceding bytes (4).
var stableKey = []byte("stable")

// loadStableRecord loads the term and vote, and reports whether their record exists.
func (l *Log) loadStableRecord() (found bool, err error) {
	raw, err := catchCorruptionValue(l, func() ([]byte, error) { return l.bolt.Get(stableKey) })
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return false, nil
	}

	if err != nil {
		return false, err
	}

	values, err := parseStableRecord(raw)
	if trust.IsUnsupportedVersion(err) {
		return false, fmt.Errorf("%s: %v", l.path, err)
	} else if err != nil {
		return false, disk.NewCorruptionError(l.path, fmt.Errorf("reading the term and vote: %w", err))
	}

	l.stableValues = values
	return true, nil
}

func parseStableRecord(raw []byte) (map[string][]byte, error) {
	n := len(raw) - 4
	if n < 1 || binary.BigEndian.Uint32(raw[n:]) != crc32.Checksum(raw[:n], castagnoli) {
		return nil, fmt.Errorf("checksum mismatch in %d bytes", len(raw))
	}

	if err := trust.CheckVersion("Raft log", raw[0], formatVersion); err != nil {
		return nil, err
	}

	values := map[string][]byte{}
	for rest := raw[1:n]; len(rest) > 0; {
		keyEnd := 1 + int(rest[0])
		if len(rest) < keyEnd+2 {
			return nil, errors.New("a key is truncated")
		}

		valueEnd := keyEnd + 2 + int(binary.BigEndian.Uint16(rest[keyEnd:]))
		if len(rest) < valueEnd {
			return nil, errors.New("a value is truncated")
		}

		values[string(rest[1:keyEnd])] = rest[keyEnd+2 : valueEnd]
		rest = rest[valueEnd:]
	}

	return values, nil
}

func (l *Log) storeStableRecord(values map[string][]byte) error {
	raw := []byte{formatVersion}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if len(key) > 255 || len(values[key]) > 1<<16-1 {
			return fmt.Errorf("storing %q: size of %d bytes exceeds the limit", key, len(values[key]))
		}

		raw = append(append(raw, byte(len(key))), key...)
		raw = append(binary.BigEndian.AppendUint16(raw, uint16(len(values[key]))), values[key]...)
	}

	raw = binary.BigEndian.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
	return l.catchCorruption(func() error { return l.bolt.Set(stableKey, raw) })
}

// Set implements raft.StableStore.
func (l *Log) Set(key, value []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	newValues := maps.Clone(l.stableValues)
	if newValues == nil {
		newValues = map[string][]byte{}
	}

	newValues[string(key)] = slices.Clone(value)
	if err := l.storeStableRecord(newValues); err != nil {
		return err
	}

	l.stableValues = newValues
	return nil
}

// Get implements raft.StableStore.
func (l *Log) Get(key []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	value, ok := l.stableValues[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}

	return slices.Clone(value), nil
}

// SetUint64 implements raft.StableStore.
func (l *Log) SetUint64(key []byte, value uint64) error {
	return l.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (l *Log) GetUint64(key []byte) (uint64, error) {
	value, err := l.Get(key)
	if err != nil {
		return 0, err
	}

	if len(value) != 8 {
		return 0, fmt.Errorf("reading %s: size is %d bytes, expected 8", key, len(value))
	}

	return binary.BigEndian.Uint64(value), nil
}
