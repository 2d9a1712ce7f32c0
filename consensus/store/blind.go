package store

import (
	"encoding/binary"
	"slices"
)

// offsetBits is the part of a sort key that locates a blind key.
const offsetBits = 24

// blindKeys collects event keys, in order to pass them to Pebble sorted. Insertion into a memtable mostly waits for memory, and
// neighbouring keys visit the same nodes.
type blindKeys struct {
	data  []byte   // each key after a byte with its length
	order []uint64 // the start of a subject, then the offset in data
}

// SetBlind writes an event's key with an empty value. Reads of this batch do not see it, which saves half of the work. The batch must not
// Set the same key to another value.
func (b *Batch) SetBlind(key []byte) {
	k := &b.blind
	if len(k.data) >= 1<<offsetBits {
		b.flushBlind()
	}
	if cap(k.data)-len(k.data) <= len(key) { // append grows a large slice by only a quarter
		k.data, k.order = slices.Grow(k.data, 2*len(k.data)), slices.Grow(k.order, 2*len(k.order))
	}
	b.wrote[key[0]] = true
	k.order = append(k.order, binary.BigEndian.Uint64(key[kindPrefix:])>>offsetBits<<offsetBits|uint64(len(k.data)))
	k.data = append(append(k.data, byte(len(key))), key...)
}

// flushBlind adds the collected keys to Pebble's batch. It must precede every deletion.
func (b *Batch) flushBlind() {
	k := &b.blind
	slices.Sort(k.order)
	for _, o := range k.order {
		record := k.data[o%(1<<offsetBits):]
		copy(batchOf(b).SetDeferred(int(record[0]), 0).Key, record[1:]) // Finish would only add the key to the batch's index
	}
	k.data, k.order = k.data[:0], k.order[:0]
}
