package store

import (
	"bytes"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// maxIdleIterators bounds the iterators that a pool keeps.
const maxIdleIterators = 32

// An iteratorPool keeps a view's iterators between lookups, because creating an iterator costs as
// much as a lookup. An iterator has kilobytes of state, so each core prefers the iterator that it
// used last.
type iteratorPool [maxIdleIterators]iteratorSlot

// An iteratorSlot holds one iterator. It fills a cache line.
type iteratorSlot struct {
	mu   sync.Mutex  // held during a lookup
	iter pebbleValue // *pebble.Iterator or nil
	_    [40]byte
}

// slotHintPool has an index into an iteratorPool for each core. It is only a hint.
var slotHintPool = sync.Pool{New: func() any { return new(int) }}

// tryLockSlot returns a locked slot, or nil if all are in use.
func (p *iteratorPool) tryLockSlot() *iteratorSlot {
	lastIndex := slotHintPool.Get().(*int)
	defer slotHintPool.Put(lastIndex)

	for i := range p {
		if index := (*lastIndex + i) % len(p); p[index].mu.TryLock() {
			*lastIndex = index
			return &p[index]
		}
	}

	return nil
}

// close closes all iterators. It waits for those in use.
func (p *iteratorPool) close() (err error) {
	for i := range p {
		p[i].mu.Lock()
		err = errors.Join(err, p[i].clear())
		p[i].mu.Unlock()
	}

	return err
}

func (s *iteratorSlot) clear() error {
	iter, ok := s.iter.(*pebble.Iterator)
	s.iter = nil
	if !ok {
		return nil
	}

	return iter.Close()
}

// scanWithPool calls f for each key that starts with prefix and has the same bloom filter prefix,
// or only for the first of them. A step to the next key may read another block.
func (v *View) scanWithPool(prefix []byte, onlyFirst bool, f func(key, value []byte) error) (err error) {
	pool := &v.otherIterators
	if prefix[0] == tableLeaf {
		pool = &v.leafIterators
	}

	slot := pool.tryLockSlot()
	isPooled := true
	if slot == nil {
		slot = new(iteratorSlot)
		isPooled = false
	} else {
		defer slot.mu.Unlock()
	}

	if v.closed.Load() {
		return ErrClosed
	}

	iter, ok := slot.iter.(*pebble.Iterator)
	if !ok {
		if iter, err = snapshotOf(v).NewIter(iteratorOptions(prefix[0])); err != nil {
			return err
		}

		slot.iter = iter
	}

	for ok := seekPrefix(iter, prefix, v.skipFilters); ok && bytes.HasPrefix(iter.Key(), prefix); ok = iter.Next() {
		if err := f(iter.Key(), iter.Value()); err != nil {
			_ = slot.clear()
			return wrapCorruption(err)
		}

		if onlyFirst {
			break
		}
	}

	if err := iter.Error(); err != nil {
		_ = slot.clear()
		return wrapCorruption(err)
	}

	if isPooled {
		return nil // the iterator stays open for the next scan
	}

	return wrapCorruption(slot.clear())
}

// seekPrefix is like iter.SeekPrefixGE. If skipFilters is set, it visits the same keys without
// reading any filter.
func seekPrefix(iter *pebble.Iterator, prefix []byte, skipFilters bool) bool {
	if !skipFilters {
		return iter.SeekPrefixGE(prefix)
	}

	iter.SetBounds(prefix, immediateSuccessor(nil, prefix[:filterPrefixLen(prefix)]))
	return iter.SeekGE(prefix)
}

// iteratorOptions returns the options for lookups in a table. Only leaves that exist are looked up,
// so their filters are not read in the last level, and the bounds skip the levels without leaves.
// Most subjects are absent, and need every filter.
func iteratorOptions(table byte) *pebble.IterOptions {
	if table == tableLeaf {
		return &pebble.IterOptions{LowerBound: []byte{tableLeaf}, UpperBound: []byte{tableLeaf + 1}}
	}

	return &pebble.IterOptions{UseL6Filters: true}
}
