package state

import (
	"encoding/json"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// A Batch collects writes to a Store. Writes to a batch cannot fail.
type Batch struct {
	store  *Store
	batch  *pebble.Batch
	keyBuf []byte
	rowBuf []byte

	journalEntry []byte // the short subjects of the writes since the last commit
}

// NewBatch returns an empty Batch.
func (s *Store) NewBatch() *Batch { return &Batch{store: s, batch: s.db.pebble.NewBatch()} }

func (b *Batch) set(table Table, k, value []byte) {
	b.keyBuf = appendKey(b.keyBuf[:0], b.store.prefix, table, k)
	_ = b.batch.Set(b.keyBuf, value, nil)
}

// SetRow stores r under its key.
func (b *Batch) SetRow(table Table, r *rules.Row) {
	b.rowBuf = appendRow(b.rowBuf[:0], r)
	b.set(table, r.Key[:], b.rowBuf)
	b.noteInJournal(r.Key)
}

// Delete removes the value under k.
func (b *Batch) Delete(table Table, k rules.RowKey) {
	b.keyBuf = appendKey(b.keyBuf[:0], b.store.prefix, table, k[:])
	_ = b.batch.Delete(b.keyBuf, nil)
	b.noteInJournal(k)
}

// Clear removes all values of a table. The journal does not show that, so either each value must also be deleted by
// itself, or the journal must be broken.
func (b *Batch) Clear(table Table) {
	prefix := b.store.prefix
	_ = b.batch.DeleteRange(appendKey(nil, prefix, table, nil), appendKey(nil, prefix, table+1, nil), nil)
}

// IsEmpty reports whether there has been no write since the last Commit.
func (b *Batch) IsEmpty() bool { return b.batch.Empty() }

// Commit stores the writes and the Record, and starts a new batch. Without sync, a crash may
// lose these writes and all later ones.
func (b *Batch) Commit(sync bool) error {
	b.addJournalEntry()
	value, err := json.Marshal(&b.store.Record)
	if err != nil {
		return err
	}

	b.set(tableState, nil, value)
	err = b.batch.Commit(&pebble.WriteOptions{Sync: sync})
	b.batch.Reset() // keeps its memory
	return err
}

// maxBatchBytes bounds the memory that a long series of writes uses.
const maxBatchBytes = 1 << 20

// CommitIfLarge commits without sync if the batch uses much memory.
func (b *Batch) CommitIfLarge() error {
	if b.batch.Len() < maxBatchBytes {
		return nil
	}

	return b.Commit(false)
}
