package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

var lastAppliedKey = MetaKey("applied")

// A Batch collects the writes of one or more Raft entries. It is not safe for concurrent use. The
// first error is sticky and makes Commit fail, so a partial entry is never written.
type Batch struct {
	store         *Store
	batch         pebbleValue // *pebble.Batch
	err           error
	unindexed     unindexedKeys
	writtenTables [256]bool // by table, since the last call of TakeWrittenTables
}

// A Reader reads the latest value of a key.
type Reader interface {
	// Load returns a copy of the value, or nil if the key is absent.
	Load(key []byte) ([]byte, error)
	// WithValue calls f with the value, unless the key is absent. The slice is valid during the
	// call only.
	WithValue(key []byte, f func(value []byte) error) error
	// Scan calls f with each key and value in [lower, upper) in order until f returns an error. The
	// slices are valid during the call only.
	Scan(lower, upper []byte, f func(key, value []byte) error) error
}

// Set writes a value.
func (b *Batch) Set(key, value []byte) {
	if b.err != nil {
		return
	}

	b.writtenTables[key[0]] = true
	b.err = batchOf(b).Set(key, value, nil)
}

// Delete removes a key.
func (b *Batch) Delete(key []byte) {
	if b.err != nil {
		return
	}

	b.writtenTables[key[0]] = true
	b.indexKeysForRange(key, key)
	b.err = batchOf(b).Delete(key, nil)
}

// DeleteRange removes all keys in [lower, upper).
func (b *Batch) DeleteRange(lower, upper []byte) {
	if b.err != nil {
		return
	}

	b.writtenTables[lower[0]] = true
	b.indexKeysForRange(lower, upper)
	b.err = batchOf(b).DeleteRange(lower, upper, nil)
}

// TakeWrittenTables returns the first bytes of the keys that were written or removed since the last
// call, in ascending order.
func (b *Batch) TakeWrittenTables() (tables []byte) {
	for table, isWritten := range b.writtenTables {
		if isWritten {
			tables = append(tables, byte(table))
		}
	}

	b.writtenTables = [256]bool{}
	return tables
}

// NewBulkBatch returns a write-only batch for many keys that have no readers yet. It may be used
// concurrently with the state machine.
func (s *Store) NewBulkBatch() *Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Batch{store: s, batch: dbOf(s.db).NewBatch()}
}

// SizeBytes returns the size of the batch.
func (b *Batch) SizeBytes() int { return batchOf(b).Len() + len(b.unindexed.data) }

// Load implements Reader. It sees the batch's own writes.
func (b *Batch) Load(key []byte) ([]byte, error) {
	b.indexKeysForRange(key, key)
	return load(batchOf(b), key)
}

// WithValue implements Reader. It sees the batch's own writes.
func (b *Batch) WithValue(key []byte, f func(value []byte) error) error {
	value, err := b.Load(key)
	if err != nil {
		return err
	}

	if value == nil {
		return nil // the key is absent
	}

	return f(value)
}

// Scan implements Reader. It sees the batch's writes from before the call.
func (b *Batch) Scan(lower, upper []byte, f func(key, value []byte) error) error {
	b.indexKeysForRange(lower, upper)
	return scan(batchOf(b), lower, upper, f)
}

// ScanReverse is Scan from the last key to the first.
func (b *Batch) ScanReverse(lower, upper []byte, f func(key, value []byte) error) error {
	b.indexKeysForRange(lower, upper)
	return iterate(batchOf(b), lower, upper, (*pebble.Iterator).Last, (*pebble.Iterator).Prev, f)
}

// SetLastApplied records the last Raft entry that the batch applies.
func (b *Batch) SetLastApplied(index, term uint64) {
	b.logPreviousApplied()
	var v [16]byte
	binary.BigEndian.PutUint64(v[:8], index)
	binary.BigEndian.PutUint64(v[8:], term)
	b.Set(lastAppliedKey, v[:])
}

// Commit writes the batch atomically. It becomes durable with the next Checkpoint or flush; until
// then the Raft log covers it.
func (b *Batch) Commit() error { return b.commit(false) }

// CommitDurably is Commit for a state without a Raft log. It returns when the batch and all earlier
// ones are on the disk.
func (b *Batch) CommitDurably() error { return b.commit(true) }

func (b *Batch) commit(sync bool) error {
	defer batchOf(b).Close()

	if b.err != nil {
		return fmt.Errorf("collecting a batch: %w", b.err)
	}

	b.flushUnindexed(false)
	if err := batchOf(b).Commit(&pebble.WriteOptions{Sync: sync}); err != nil {
		return fmt.Errorf("committing a batch: %w", wrapCorruption(err))
	}

	return nil
}

// Discard discards the batch.
func (b *Batch) Discard() { _ = batchOf(b).Close() }

func loadLastApplied(r pebble.Reader) (index, term uint64, err error) {
	value, err := load(r, lastAppliedKey)
	if err != nil {
		return 0, 0, fmt.Errorf("reading the applied index: %w", err)
	}

	if value == nil {
		return 0, 0, nil
	}

	if len(value) != 16 {
		return 0, 0, fmt.Errorf("reading the applied index: size is %d bytes, expected 16", len(value))
	}

	return binary.BigEndian.Uint64(value[:8]), binary.BigEndian.Uint64(value[8:]), nil
}

func load(r pebble.Reader, key []byte) ([]byte, error) {
	v, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}

	if err != nil {
		return nil, wrapCorruption(err)
	}

	return append(make([]byte, 0, len(v)), v...), closer.Close()
}

// wrapCorruption converts a Pebble corruption error to a disk.CorruptionError. It returns other
// errors unchanged.
func wrapCorruption(err error) error {
	if err == nil || !pebble.IsCorruptionError(err) {
		return err
	}

	path := "the state"
	if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
		path = info.Path
		err = info.Details
	}

	return disk.NewCorruptionError(path, err)
}

func scan(r pebble.Reader, lower, upper []byte, f func(key, value []byte) error) error {
	return iterate(r, lower, upper, (*pebble.Iterator).First, (*pebble.Iterator).Next, f)
}

func iterate(
	r pebble.Reader,
	lower, upper []byte,
	seekStart, advance func(*pebble.Iterator) bool,
	f func(key, value []byte) error,
) error {
	iter, err := r.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}

	for ok := seekStart(iter); ok; ok = advance(iter) {
		if err := f(iter.Key(), iter.Value()); err != nil {
			_ = iter.Close()
			return wrapCorruption(err)
		}
	}

	if err := iter.Error(); err != nil {
		_ = iter.Close()
		return wrapCorruption(err)
	}

	return wrapCorruption(iter.Close())
}
