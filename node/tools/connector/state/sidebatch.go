package state

import "github.com/cockroachdb/pebble/v2"

// A sideBatch writes beside the owner of a Store. Unlike a Batch, it stores neither the Record nor a journal entry, so
// any goroutine may use one. It commits by itself when it is large.
type sideBatch struct {
	store *Store
	batch *pebble.Batch // nil while it is empty
}

func (b *sideBatch) set(table Table, k, value []byte) error {
	_ = b.open().Set(appendKey(nil, b.store.prefix, table, k), value, nil) // writes to a batch cannot fail
	return b.flushIfLarge()
}

func (b *sideBatch) delete(table Table, k []byte) error {
	_ = b.open().Delete(appendKey(nil, b.store.prefix, table, k), nil)
	return b.flushIfLarge()
}

func (b *sideBatch) open() *pebble.Batch {
	if b.batch == nil {
		b.batch = b.store.db.pebble.NewBatch()
	}

	return b.batch
}

func (b *sideBatch) flushIfLarge() error {
	if b.batch.Len() < maxBatchBytes {
		return nil
	}

	return b.Flush()
}

// Flush stores the writes so far, without sync.
func (b *sideBatch) Flush() error {
	batch := b.batch
	if batch == nil {
		return nil
	}

	b.batch = nil
	return batch.Commit(pebble.NoSync)
}
