package local

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
)

// maxScanChunk bounds the rows that RemoveRows holds in memory, and those that ReadPage examines.
const maxScanChunk = 1 << 16

// A Bucket identifies the rows of one kind and day that are charged to one sender.
type Bucket struct {
	Kind   row.Kind
	Day    row.Day
	Sender string
}

func (s *Section) bucketKey(b Bucket) []byte {
	return append(binary.BigEndian.AppendUint32(s.key(prefixStats, byte(b.Kind)), uint32(b.Day)), b.Sender...)
}

// BucketStats describes the rows in a Bucket. The figures are upper bounds, because a row that was
// written twice counts twice.
type BucketStats struct {
	_        struct{} `cbor:",toarray"`
	Rows     int64
	Bytes    int64 // before compression
	OldestAt trust.Time
}

func (s BucketStats) add(other BucketStats) BucketStats {
	return BucketStats{
		Rows:     s.Rows + other.Rows,
		Bytes:    s.Bytes + other.Bytes,
		OldestAt: min(cmp.Or(s.OldestAt, other.OldestAt), other.OldestAt),
	}
}

func (s *Section) loadStats() error {
	var decodeErr error
	err := s.scan(s.key(prefixStats), s.key(prefixStats+1), func(key, value []byte) bool {
		key = key[len(s.prefix):]
		var stats BucketStats
		if decodeErr = cbor.Unmarshal(value, &stats); decodeErr == nil {
			s.stats[Bucket{row.Kind(key[1]), row.Day(binary.BigEndian.Uint32(key[2:])), string(key[6:])}] = stats
		}

		return decodeErr == nil
	})
	if err != nil {
		return err
	}

	return decodeErr
}

// Stats returns a copy of the statistics of every bucket that has rows.
func (s *Section) Stats() map[Bucket]BucketStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.stats)
}

func (s *Section) partitionKey(p row.Partition) []byte {
	return binary.BigEndian.AppendUint32(s.key(prefixRows, byte(p.Kind)), uint32(p.First))
}

func (s *Section) rowKey(kind row.Kind, subject trust.Subject, position wire.UsagePosition) []byte {
	key := row.KeyAt(subject, position)
	return append(s.partitionKey(kind.PartitionOf(row.DayOf(position.Time()))), key[:]...)
}

func parseRow(key, value []byte) (wire.UsageRecord, error) {
	return row.Parse(row.Key(key[len(key)-row.KeySize:]), value)
}

// Write adds well-formed records as rows. It reorders the slice. senderOf returns the sender that a
// record is charged to. The caller must call Sync afterwards.
func (s *Section) Write(kind row.Kind, records []wire.UsageRecord, senderOf func(*wire.UsageRecord) string) error {
	if len(records) == 0 {
		return nil
	} else if err := s.checkSpace(); err != nil {
		return err
	}

	// Pebble inserts sorted keys faster.
	slices.SortFunc(records, func(a, b wire.UsageRecord) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
	s.mu.Lock()
	defer s.mu.Unlock()

	addedStats := map[Bucket]BucketStats{}
	err := s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		var value []byte
		for i := range records {
			u := &records[i]
			key := s.rowKey(kind, u.Subject, u.Position())
			bucket := Bucket{kind, row.DayOf(u.Time), senderOf(u)}
			value = row.AppendValue(value[:0], u)
			addedStats[bucket] = addedStats[bucket].add(
				BucketStats{Rows: 1, Bytes: int64(row.KeySize + len(value)), OldestAt: u.Time},
			)
			if err := b.Set(key, value, nil); err != nil {
				return err
			}
		}

		for bucket, stats := range addedStats {
			if err := putCBOR(b, s.bucketKey(bucket), s.stats[bucket].add(stats)); err != nil {
				return err
			}
		}

		return nil
	})
	if err != nil {
		return err
	}

	for bucket, stats := range addedStats {
		s.stats[bucket] = s.stats[bucket].add(stats)
		if s.statsDuringRemove != nil {
			s.statsDuringRemove[bucket] = s.statsDuringRemove[bucket].add(stats)
		}
	}

	return nil
}

// Has reports whether a record is among the rows of a kind. It returns false if the store fails.
func (s *Section) Has(kind row.Kind, u *wire.UsageRecord) (exists bool) {
	key := s.rowKey(kind, u.Subject, u.Position())
	_ = s.scan(key, keySuccessor(key), func(_, _ []byte) bool {
		exists = true
		return false
	})

	return exists
}

// Find reads the ranges that collector asks for, and passes their rows to collector. It fails if
// ctx is done or the store has failed.
func (s *Section) Find(ctx context.Context, collector *row.Collector) error {
	if err := s.Err(); err != nil {
		return err
	}

	iter, err := s.db.NewIter(nil)
	if err != nil {
		return err
	}

	for r := range collector.Ranges() {
		if err = ctx.Err(); err != nil {
			break
		}

		if err = iter.Error(); err != nil {
			break
		}

		kind := r.Partition.Kind
		newestPosition := wire.UsagePositionAfter(min(r.LastDay.LastSecond(), collector.Query.EndPosition.Time()))
		if kind == row.KindGap { // a gap that began earlier or later on the day may still overlap the period
			newestPosition = wire.UsagePositionAfter(r.LastDay.LastSecond())
		}

		lower := row.KeyAt(r.Subject, newestPosition)
		upper := row.KeyAt(r.Subject, wire.UsagePositionAfter(r.FirstDay.FirstSecond()-1))
		iter.SetBounds(
			append(s.partitionKey(r.Partition), lower[:]...),
			keySuccessor(append(s.partitionKey(r.Partition), upper[:]...)),
		)
		collector.Collect(r, func(yield func(wire.UsageRecord, error) bool) {
			for ok := iter.First(); ok && yield(parseRow(iter.Key(), iter.Value())); {
				ok = iter.Next()
			}
		})
	}

	closeErr := iter.Close()
	if err != nil {
		return err
	}

	return closeErr
}

// ReadPage returns the rows of a kind that follow a cursor and are no older than since, and the next
// cursor. Pass an empty cursor for the first page. After the last row, the returned cursor is empty.
// A page has at most wire.MaxUsageRecords rows, and may be empty although more pages follow.
func (s *Section) ReadPage(
	kind row.Kind,
	since trust.Time,
	cursor []byte,
) (records []wire.UsageRecord, nextCursor []byte, _ error) {
	prefix := s.key(prefixRows, byte(kind))
	startKey := slices.Concat(prefix, cursor)
	if len(cursor) == 0 {
		startKey = s.partitionKey(kind.PartitionOf(row.DayOf(since)))
	}

	var parseErr error
	scannedCount := 0
	err := s.scan(startKey, s.key(prefixRows, byte(kind)+1), func(key, value []byte) bool {
		scannedCount++
		if len(records) == wire.MaxUsageRecords || scannedCount > maxScanChunk {
			nextCursor = bytes.Clone(key[len(prefix):])
			return false
		}

		if row.Key(key[len(key)-row.KeySize:]).Position().Time() < since {
			return true
		}

		var u wire.UsageRecord
		u, parseErr = parseRow(key, value)
		records = append(records, u)
		return parseErr == nil
	})
	if err != nil {
		return records, nextCursor, err
	}

	return records, nextCursor, parseErr
}

// A RemoveRequest selects rows of one partition.
type RemoveRequest struct {
	Partition row.Partition
	SenderOf  func(*wire.UsageRecord) string // as for Write
	Filter    func(Bucket) bool
	// BeforeDelete, if set, is called with the rows before they are deleted, in chunks of at most
	// 65,536. If it returns an error, the removal stops and that chunk is kept.
	BeforeDelete func([]wire.UsageRecord) error
}

// RemoveRows deletes the selected rows that were written before the call. Writes and queries
// continue meanwhile. It does not sync, so a crash may bring rows back. The deleted data stays on
// disk until Purge is called.
func (s *Section) RemoveRows(ctx context.Context, r RemoveRequest) error {
	s.mu.Lock()
	s.statsDuringRemove = map[Bucket]BucketStats{}
	s.partitionsToPurge[r.Partition] = true
	s.mu.Unlock()
	var err error
	for startKey := s.partitionKey(r.Partition); startKey != nil && err == nil; {
		startKey, err = s.removeChunk(ctx, &r, startKey)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	defer func() { s.statsDuringRemove = nil }()

	if err != nil {
		return err
	}

	// The selected buckets can now contain only rows that were written during the removal.
	return s.commit(pebble.NoSync, func(b *pebble.Batch) (err error) {
		for bucket := range s.stats {
			if bucket.Kind.PartitionOf(bucket.Day) != r.Partition || !r.Filter(bucket) {
				continue
			}

			s.stats[bucket] = s.statsDuringRemove[bucket]
			if s.statsDuringRemove[bucket].Rows > 0 {
				err = errors.Join(err, putCBOR(b, s.bucketKey(bucket), s.statsDuringRemove[bucket]))
			} else {
				delete(s.stats, bucket)
				err = errors.Join(err, b.Delete(s.bucketKey(bucket), nil))
			}
		}

		return err
	})
}

// removeChunk removes one chunk of rows, beginning at startKey. It returns the key at which to
// continue, or nil at the end of the partition.
func (s *Section) removeChunk(ctx context.Context, r *RemoveRequest, startKey []byte) (nextKey []byte, _ error) {
	var chunk []wire.UsageRecord
	var parseErr error
	kind := r.Partition.Kind
	scannedCount := 0
	err := s.scan(
		startKey,
		s.partitionKey(row.Partition{Kind: kind, First: r.Partition.LastDay() + 1}),
		func(key, value []byte) bool {
			scannedCount++
			if scannedCount > maxScanChunk {
				nextKey = bytes.Clone(key)
				return false
			}

			var u wire.UsageRecord
			u, parseErr = parseRow(key, value)
			if parseErr == nil && r.Filter(Bucket{kind, row.DayOf(u.Time), r.SenderOf(&u)}) {
				chunk = append(chunk, u)
			}

			return parseErr == nil
		},
	)
	if err != nil {
		return nil, err
	}

	if parseErr != nil {
		return nil, parseErr
	}

	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if r.BeforeDelete != nil && len(chunk) > 0 {
		if err := r.BeforeDelete(chunk); err != nil {
			return nil, err
		}
	}

	return nextKey, s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		for i := range chunk {
			if err := b.Delete(s.rowKey(kind, chunk[i].Subject, chunk[i].Position()), nil); err != nil {
				return err
			}
		}

		return nil
	})
}

// ClearRows deletes all rows. It does not sync, and their data stays on disk until Purge is called.
func (s *Section) ClearRows() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.stats) == 0 {
		return nil
	}

	err := s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		if err := b.DeleteRange(s.key(prefixRows), s.key(prefixRows+1), nil); err != nil {
			return err
		}

		return b.DeleteRange(s.key(prefixStats), s.key(prefixStats+1), nil)
	})
	if err != nil {
		return err
	}

	clear(s.stats)
	s.wereRowsCleared.Store(true)
	return nil
}

// Purge removes the leftover data of deleted rows and batches from the disk.
func (s *Section) Purge(ctx context.Context) error {
	if err := s.Err(); err != nil {
		return err
	}

	err := s.db.Compact(ctx, s.key(prefixQueues), s.key(prefixQueues+1), false)
	if err == nil && s.wereRowsCleared.Swap(false) {
		err = s.db.Compact(ctx, s.key(prefixRows), s.key(prefixRows+1), false)
		s.wereRowsCleared.CompareAndSwap(false, err != nil)
	}

	for p := range s.partitionsToPurge {
		end := append(s.partitionKey(p), bytes.Repeat([]byte{0xff}, row.KeySize)...)
		compactErr := s.db.Compact(ctx, s.partitionKey(p), end, false)
		if err == nil {
			err = compactErr
		}

		if err == nil {
			delete(s.partitionsToPurge, p)
		}
	}

	return err
}
