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

// A QueueID identifies the records that await delivery to one province. Records from mirrors are
// queued separately, so that a flood of them cannot evict other records.
type QueueID struct {
	Home        trust.Province
	FromMirrors bool
}

// queueBounds returns the prefix of the queue's keys, and a key above them.
func (s *Section) queueBounds(q QueueID) (lower, upper []byte) {
	lower = append(append(s.key(prefixQueues), q.Home...), 0)
	if q.FromMirrors {
		lower[len(lower)-1] = 1
	}

	return slices.Clip(lower), append(bytes.Clone(lower), 0xff)
}

// A Batch is an entry of a queue, with 1 to wire.MaxUsageRecords records, the oldest first.
type Batch struct {
	Records []wire.UsageRecord
	key     []byte
}

// Enqueue adds well-formed records to a queue. It reorders the slice. The caller must call Sync
// afterwards.
func (s *Section) Enqueue(q QueueID, records []wire.UsageRecord) error {
	if err := s.checkSpace(); err != nil {
		return err
	}

	slices.SortFunc(records, func(a, b wire.UsageRecord) int { return cmp.Compare(a.Time, b.Time) })
	prefix, _ := s.queueBounds(q)
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		for chunk := range slices.Chunk(records, wire.MaxUsageRecords) {
			key := binary.BigEndian.AppendUint64(
				binary.BigEndian.AppendUint64(prefix, uint64(chunk[0].Time)),
				rand.Uint64(),
			)
			if err := putCBOR(b, key, chunk); err != nil {
				return err
			}
		}

		return nil
	})
}

// OldestByQueue returns the time of the oldest record in each queue that has any.
func (s *Section) OldestByQueue() (map[QueueID]trust.Time, error) {
	oldestByQueue := map[QueueID]trust.Time{}
	for startKey := s.key(prefixQueues); startKey != nil; {
		var nextKey []byte
		err := s.scan(startKey, s.key(prefixQueues+1), func(key, _ []byte) bool {
			key = key[len(s.prefix):]
			timeOffset := len(key) - 16
			q := QueueID{Home: trust.Province(key[1 : timeOffset-1]), FromMirrors: key[timeOffset-1] == 1}
			oldestByQueue[q] = trust.Time(binary.BigEndian.Uint64(key[timeOffset:]))
			_, nextKey = s.queueBounds(q)
			return false
		})

		startKey = nextKey
		if err != nil {
			return nil, err
		}
	}

	return oldestByQueue, nil
}

// ScanBatches calls visit with each batch in a queue, oldest first, until visit returns false.
// visit may call Dequeue.
func (s *Section) ScanBatches(q QueueID, visit func(Batch) bool) error {
	var decodeErr error
	lower, upper := s.queueBounds(q)
	err := s.scan(lower, upper, func(key, value []byte) bool {
		b := Batch{key: bytes.Clone(key)}
		decodeErr = cbor.Unmarshal(value, &b.Records)
		return decodeErr == nil && visit(b)
	})
	if err != nil {
		return err
	}

	return decodeErr
}

// ReadQueuedPage is like ReadPage, for the records in all queues.
func (s *Section) ReadQueuedPage(
	since trust.Time,
	cursor []byte,
) (records []wire.UsageRecord, nextCursor []byte, _ error) {
	var decodeErr error
	scannedCount := 0
	prefix := s.key(prefixQueues)
	err := s.scan(slices.Concat(prefix, cursor), s.key(prefixQueues+1), func(key, value []byte) bool {
		var batch []wire.UsageRecord
		decodeErr = cbor.Unmarshal(value, &batch)
		scannedCount += len(batch)
		batch = slices.DeleteFunc(batch, func(u wire.UsageRecord) bool { return u.Time < since })
		if len(records)+len(batch) > wire.MaxUsageRecords || scannedCount > maxScanChunk {
			nextCursor = bytes.Clone(key[len(prefix):])
			return false
		}

		records = append(records, batch...)
		return decodeErr == nil
	})
	if err != nil {
		return nil, nil, err
	}

	return records, nextCursor, decodeErr
}

// Dequeue durably deletes batches. Their data stays on disk until Purge is called.
func (s *Section) Dequeue(batches []Batch) error {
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
func (s *Section) QueueBytes(q QueueID) int64 {
	if s.Err() != nil {
		return 0
	}

	n, _ := s.db.EstimateDiskUsage(s.queueBounds(q)) // the next read reports any corruption
	return int64(n)
}
