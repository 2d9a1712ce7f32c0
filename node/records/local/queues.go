package local

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
)

// A Queue has the records that wait for delivery to one province. Those of mirrors wait apart, so
// that their flood evicts no others.
type Queue struct {
	Home    trust.Province
	Mirrors bool
}

// bounds returns the prefix of the queue's keys, and a key above them.
func (q Queue) bounds() (lower, upper []byte) {
	lower = append(append([]byte{spaceQueues}, q.Home...), 0)
	if q.Mirrors {
		lower[len(lower)-1] = 1
	}

	return slices.Clip(lower), append(bytes.Clone(lower), 0xff)
}

// A Batch is an entry of a queue, with 1 to wire.MaxUses records, the oldest first.
type Batch struct {
	Uses []wire.UsageRecord
	key  []byte
}

// Enqueue adds well-formed records to a queue, and reorders uses. Sync must follow.
func (s *Store) Enqueue(q Queue, uses []wire.UsageRecord) error {
	if err := s.checkSpace(); err != nil {
		return err
	}

	slices.SortFunc(uses, func(a, b wire.UsageRecord) int { return cmp.Compare(a.Time, b.Time) })
	prefix, _ := q.bounds()
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		for some := range slices.Chunk(uses, wire.MaxUsageRecords) {
			key := binary.BigEndian.AppendUint64(
				binary.BigEndian.AppendUint64(prefix, uint64(some[0].Time)),
				rand.Uint64(),
			)
			if err := put(b, key, some); err != nil {
				return err
			}
		}

		return nil
	})
}

// Queues returns the time of the oldest record in each queue that has any.
func (s *Store) Queues() (map[Queue]trust.Time, error) {
	oldest := map[Queue]trust.Time{}
	for from := []byte{spaceQueues}; from != nil; {
		var next []byte
		err := s.scan(from, []byte{spaceQueues + 1}, func(key, _ []byte) bool {
			n := len(key) - 16
			q := Queue{Home: trust.Province(key[1 : n-1]), Mirrors: key[n-1] == 1}
			oldest[q] = trust.Time(binary.BigEndian.Uint64(key[n:]))
			_, next = q.bounds()
			return false
		})

		from = next
		if err != nil {
			return nil, err
		}
	}

	return oldest, nil
}

// Batches calls take with the batches of a queue, the oldest first, until it returns false. take
// may call Dequeue.
func (s *Store) Batches(q Queue, take func(Batch) bool) error {
	var malformed error
	lower, upper := q.bounds()
	err := s.scan(lower, upper, func(key, value []byte) bool {
		b := Batch{key: bytes.Clone(key)}
		malformed = cbor.Unmarshal(value, &b.Uses)
		return malformed == nil && take(b)
	})
	if err != nil {
		return err
	}

	return malformed
}

// Dequeue durably deletes batches. Their remains stay on the disk until Purge.
func (s *Store) Dequeue(batches []Batch) error {
	return s.commit(pebble.Sync, func(b *pebble.Batch) error {
		for _, batch := range batches {
			if err := b.Delete(batch.key, nil); err != nil {
				return err
			}
		}

		return nil
	})
}

// QueueBytes returns the approximate size on disk of a queue, as of the last Purge.
func (s *Store) QueueBytes(q Queue) int64 {
	if s.Err() != nil {
		return 0
	}

	n, _ := s.db.EstimateDiskUsage(q.bounds()) // the next read reports damage
	return int64(n)
}
