package state

import (
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// AddToBacklog records that the reconciled row with the key k may still need its listing.
func (b *Batch) AddToBacklog(k rules.RowKey) { b.set(TableBacklog, k[:], nil) }

// A BacklogWriter adds keys to TableBacklog. Unlike a Batch, it does not store the Record, so any
// goroutine may use one.
type BacklogWriter struct {
	store *Store
	view  *View
	batch *pebble.Batch // nil while it is empty
}

// NewBacklogWriter returns a writer that skips the keys which v has already. The caller must flush it.
func (s *Store) NewBacklogWriter(v *View) *BacklogWriter { return &BacklogWriter{store: s, view: v} }

// Add records that the reconciled row with this key may still need its listing. It writes nothing if the backlog has
// the key already.
func (w *BacklogWriter) Add(key rules.RowKey) error {
	isPresent := false
	w.view.forEachValue(TableBacklog, key, func(_, _ []byte) { isPresent = true })
	if isPresent {
		return nil
	}

	if w.batch == nil {
		w.batch = w.store.db.pebble.NewBatch()
	}

	_ = w.batch.Set(appendKey(nil, w.store.prefix, TableBacklog, key[:]), nil, nil) // writes to a batch cannot fail
	if w.batch.Len() < maxBatchBytes {
		return nil
	}

	return w.Flush()
}

// Flush stores the keys that have been added.
func (w *BacklogWriter) Flush() error {
	batch := w.batch
	if batch == nil {
		return nil
	}

	w.batch = nil
	return batch.Commit(pebble.NoSync)
}

// BacklogKeys yields the keys of TableBacklog in order, starting at first.
func (v *View) BacklogKeys(first rules.RowKey) iter.Seq[rules.RowKey] {
	return func(yield func(rules.RowKey) bool) {
		it := v.newIterator(TableBacklog)
		for it.SeekGE(appendKey(nil, v.prefix, TableBacklog, first[:])); it.Valid(); it.Next() {
			if !yield(v.rowKeyOf(it.Key())) {
				break
			}
		}

		v.recordError(it.Close())
	}
}
