package local

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
)

// maxRead is the size in bytes after which Log stops. With one more batch, it still fits into a response.
const maxRead = 1 << 20

// Write adds well-formed records as the next batches of this run, and returns the new marks of their streams. Sync must follow.
func (s *Store) Write(shelves map[ledger.Shelf][]wire.Use) (ledger.Marks, error) {
	var batches []ledger.Batch
	for shelf, uses := range shelves {
		for some := range slices.Chunk(uses, wire.MaxUses) {
			if !shelf.Outgoing() { // Pebble takes sorted keys faster
				slices.SortFunc(some, func(a, b wire.Use) int { return bytes.Compare(a.Subject[:], b.Subject[:]) })
			}
			batches = append(batches, ledger.Batch{Stream: ledger.Stream{Shelf: shelf, Run: s.run}, Uses: some})
		}
	}
	return s.Append(batches)
}

// Append adds those batches that are next in their streams, and returns the marks of all their streams. A batch without a number is next.
// Sync must follow.
func (s *Store) Append(batches []ledger.Batch) (ledger.Marks, error) {
	if err := s.checkSpace(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	marks := ledger.Marks{}
	return marks, s.update(func(b *pebble.Batch, changed ledger.Marks) (err error) {
		for _, batch := range batches {
			m := cmp.Or(marks[batch.Stream], s.entries[batch.Stream].Mark)
			if batch.Number = cmp.Or(batch.Number, m.Held+1); batch.Number == m.Held+1 {
				m, err = m.Holding(batch.Mark()), cmp.Or(err, put(b, logKey(batch.Stream, batch.Number), batch.Uses), s.putRows(b, &batch))
			}
			marks[batch.Stream], changed[batch.Stream] = m, m
		}
		return err
	})
}

func (s *Store) putRows(b *pebble.Batch, batch *ledger.Batch) (err error) {
	if batch.Stream.Shelf.Outgoing() {
		return nil
	}
	prefix := slices.Grow(rowsKey(batch.Stream.Shelf, s.shelf(batch.Stream.Shelf).writing()), ledger.KeySize)
	s.added.Add(int64(len(batch.Uses)))
	var texts []byte
	for i := range batch.Uses {
		row := ledger.RowOf(&batch.Uses[i])
		texts = row.AppendTexts(texts[:0])
		err = cmp.Or(err, b.Set(append(prefix, row.Key[:]...), texts, nil))
	}
	return err
}

// Added counts the rows that Write and Append have added in this run.
func (s *Store) Added() int64 { return s.added.Load() }

// An Encoded is a ledger.Batch as the log has it. Both have the same CBOR.
type Encoded struct {
	_      struct{} `cbor:",toarray"`
	Stream ledger.Stream
	Number uint64
	Uses   cbor.RawMessage
}

// Log returns about 1 MiB of the batches that follow a number. It returns none if the log no longer has the first of them.
func (s *Store) Log(stream ledger.Stream, after uint64) (batches []Encoded, _ error) {
	size := 0
	err := s.scan(logKey(stream, after+1), logKey(stream, math.MaxUint64), func(key, value []byte) bool {
		if after++; !bytes.Equal(key, logKey(stream, after)) {
			return false
		}
		batches, size = append(batches, Encoded{Stream: stream, Number: after, Uses: bytes.Clone(value)}), size+len(key)+len(value)
		return size < maxRead
	})
	return batches, err
}

// Batches is like Log, and decodes the records.
func (s *Store) Batches(stream ledger.Stream, after uint64) ([]ledger.Batch, error) {
	encoded, err := s.Log(stream, after)
	batches := make([]ledger.Batch, len(encoded))
	for i, e := range encoded {
		batches[i].Stream, batches[i].Number, err = stream, e.Number, cmp.Or(err, cbor.Unmarshal(e.Uses, &batches[i].Uses))
	}
	if err != nil {
		return nil, err
	}
	return batches, nil
}

// Trim deletes the log of a stream up to a number. The rows stay, so the stream must not be outgoing.
func (s *Store) Trim(stream ledger.Stream, number uint64) error {
	lower, upper := logKey(stream, 0), logKey(stream, number+1)
	if some, err := s.has(lower, upper); !some {
		return err
	}
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error { return b.DeleteRange(lower, upper, nil) })
}

func (s *Store) has(lower, upper []byte) (some bool, _ error) {
	err := s.scan(lower, upper, func(_, _ []byte) bool { some = true; return false })
	return some, err
}

// LogBytes returns the approximate size on disk of a stream's log.
func (s *Store) LogBytes(stream ledger.Stream) int64 {
	return s.bytes(logKey(stream, 0), logKey(stream, math.MaxUint64))
}

func (s *Store) bytes(lower, upper []byte) int64 {
	if s.failure() != nil {
		return 0
	}
	n, _ := s.db.EstimateDiskUsage(lower, upper) // the next read reports damage
	return int64(n)
}

// Purge removes the remains of trimmed and delivered batches from the disk.
func (s *Store) Purge(ctx context.Context) error {
	if err := s.failure(); err != nil {
		return err
	}
	return s.db.Compact(ctx, []byte{spaceLog}, []byte{spaceLog + 1}, false)
}
