package raftlog

import (
	"math"

	"github.com/hashicorp/raft"
)

// bbolt rewrites the whole last node with every append, and never splits a node of fewer than five
// records, however large they are. It would thus write each large entry three or four times. Empty
// records after a large write make it split the entries off at once. Each entry has keys for such
// padding.
const (
	keysPerEntry     = 4
	paddingThreshold = 16 << 10 // bytes of a write; padding costs a page

	endRecordKey = math.MaxUint64 // key and index of the end record, after all entries
	maxIndex     = endRecordKey/keysPerEntry - 1
)

// entryKey returns the key of an entry in raft-boltdb. All indexes above maxIndex have the key of
// the end record.
func entryKey(index uint64) uint64 {
	if index > maxIndex {
		return endRecordKey
	}

	return index * keysPerEntry
}

// appendPadding appends the empty records that follow an entry. Nothing reads them.
func appendPadding(records []*raft.Log, index uint64) []*raft.Log {
	for i := range uint64(keysPerEntry - 1) {
		records = append(records, &raft.Log{Index: entryKey(index) + 1 + i})
	}

	return records
}

// deleteEntries deletes the entries from low to high inclusive, with their padding.
func (l *Log) deleteEntries(low, high uint64) error {
	return l.catchCorruption(
		func() error { return l.bolt.DeleteRange(entryKey(low), entryKey(min(high, maxIndex)+1)-1) },
	)
}
