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
	data  []byte   // each key after a byte with its length
	order []uint64 // the start of a subject, then the offset in data
}

// SetUnindexed writes an event's key with an empty value. The key enters the batch's index only if
// the batch later reads or deletes events, which usually saves half of the work. The batch must not
// Set the same key to another value.
func (b *Batch) SetUnindexed(key []byte) {
	k := &b.unindexed
	if len(k.data) >= 1<<offsetBits {
		b.flushUnindexed(true)
	}

	if cap(k.data)-len(k.data) <= len(key) { // append grows a large slice by only a quarter
		k.data = slices.Grow(k.data, 2*len(k.data))
		k.order = slices.Grow(k.order, 2*len(k.order))
	}

	b.wrote[key[0]] = true
	k.order = append(k.order, binary.BigEndian.Uint64(key[kindPrefix:])>>offsetBits<<offsetBits|uint64(len(k.data)))
	k.data = append(append(k.data, byte(len(key))), key...)
}

// reveal must precede each read or deletion from lower to upper. Replicas group entries into
// batches differently, so a command has to see the events of the entries before it.
func (b *Batch) reveal(lower, upper []byte) {
	if len(b.unindexed.order) > 0 &&
		(len(lower) == 0 || lower[0] <= tableEvent) &&
		(len(upper) == 0 || upper[0] >= tableEvent) {
		b.flushUnindexed(true)
	}
}

// flushUnindexed adds the collected keys to Pebble's batch. Only indexed keys are visible before
// the commit.
func (b *Batch) flushUnindexed(indexed bool) {
	k := &b.unindexed
	slices.Sort(k.order)
	for _, o := range k.order {
		record := k.data[o%(1<<offsetBits):]
		op := batchOf(b).SetDeferred(int(record[0]), 0)
		copy(op.Key, record[1:])
		if indexed && b.err == nil {
			b.err = op.Finish()
		}
	}

	k.data = k.data[:0]
	k.order = k.order[:0]
}
