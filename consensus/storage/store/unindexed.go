package store

import (
	"encoding/binary"
	"slices"
)

// offsetBits is the part of a sort key that locates an unindexed key.
const offsetBits = 24

// unindexedKeys collects event keys, in order to pass them to Pebble sorted. Insertion into a
// memtable mostly waits for memory, and neighbouring keys visit the same nodes.
type unindexedKeys struct {
	data     []byte   // each key is preceded by its length in one byte
	sortKeys []uint64 // the start of a subject, then the offset in data
}

// SetUnindexed writes an event's key with an empty value. The key enters the batch's index only if
// the batch later reads or deletes events, which usually saves half of the work. The batch must not
// Set the same key to another value.
func (b *Batch) SetUnindexed(key []byte) {
	pending := &b.unindexed
	if len(pending.data) >= 1<<offsetBits {
		b.flushUnindexed(true)
	}

	if cap(pending.data)-len(pending.data) <= len(key) { // append grows a large slice by only a quarter
		pending.data = slices.Grow(pending.data, 2*len(pending.data))
		pending.sortKeys = slices.Grow(pending.sortKeys, 2*len(pending.sortKeys))
	}

	b.writtenTables[key[0]] = true
	pending.sortKeys = append(
		pending.sortKeys,
		binary.BigEndian.Uint64(key[kindPrefixLen:])>>offsetBits<<offsetBits|uint64(len(pending.data)),
	)
	pending.data = append(append(pending.data, byte(len(key))), key...)
}

// indexKeysForRange must be called before each read or deletion of the range from lower to upper.
// Replicas group entries into batches differently, so a command has to see the events of the
// entries before it.
func (b *Batch) indexKeysForRange(lower, upper []byte) {
	if len(b.unindexed.sortKeys) > 0 &&
		(len(lower) == 0 || lower[0] <= tableEvent) &&
		(len(upper) == 0 || upper[0] >= tableEvent) {
		b.flushUnindexed(true)
	}
}

// flushUnindexed adds the collected keys to Pebble's batch. Only indexed keys are visible before
// the commit.
func (b *Batch) flushUnindexed(addToIndex bool) {
	pending := &b.unindexed
	slices.Sort(pending.sortKeys)
	for _, sortKey := range pending.sortKeys {
		record := pending.data[sortKey%(1<<offsetBits):]
		op := batchOf(b).SetDeferred(int(record[0]), 0)
		copy(op.Key, record[1:])
		if addToIndex && b.err == nil {
			b.err = op.Finish()
		}
	}

	pending.data = pending.data[:0]
	pending.sortKeys = pending.sortKeys[:0]
}
