package state

import (
	"iter"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
)

// AddToBacklog records that the reconciled row with the key k may still need its listing.
func (b *Batch) AddToBacklog(k rules.RowKey) { b.set(TableBacklog, k[:], nil) }

// A BacklogWriter adds keys to TableBacklog. Any goroutine may use one.
type BacklogWriter struct {
	sideBatch
	view *View
}

// NewBacklogWriter returns a writer that skips the keys which v has already. The caller must flush it.
func (s *Store) NewBacklogWriter(v *View) *BacklogWriter {
	return &BacklogWriter{sideBatch: sideBatch{store: s}, view: v}
}

// Add records that the reconciled row with this key may still need its listing. It writes nothing if the backlog has
// the key already.
func (w *BacklogWriter) Add(key rules.RowKey) error {
	isPresent := false
	w.view.forEachValue(TableBacklog, key, func(_, _ []byte) { isPresent = true })
	if isPresent {
		return nil
	}

	return w.set(TableBacklog, key[:], nil)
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

// AwaitedListing returns the row of a key of TableBacklog and the decision that lists it, or nil if it needs no
// listing now. A row that is pending again is left to the next round, which sends its listing or defers it again.
func (v *View) AwaitedListing(key rules.RowKey, now trust.Time) (*rules.Row, rules.Decision) {
	if r := v.Reconciled(key); r != nil && v.Pending(key) == nil {
		if d := v.Decide(r, now); v.OnlyLists(r, &d) {
			return r, d
		}
	}

	return nil, rules.Decision{}
}
