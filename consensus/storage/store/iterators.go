package store

import (
	"bytes"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// maxIdle bounds the iterators that a pool keeps.
const maxIdle = 32

// An iteratorPool keeps a view's iterators between look-ups, because creating one costs as much as
// a look-up. An iterator has kilobytes of state, so each core prefers the one that it used last.
type iteratorPool [maxIdle]slot

// A slot is a place for one iterator. It fills a cache line.
type slot struct {
	mu   sync.Mutex // held during a look-up
	iter opaque     // *pebble.Iterator or nil
	_    [40]byte
}

// lastSlot has an index into an iteratorPool for each core. It is only a hint.
var lastSlot = sync.Pool{New: func() any { return new(int) }}

// lock returns a locked slot, or nil if all are in use.
func (p *iteratorPool) lock() *slot {
	last := lastSlot.Get().(*int)
	defer lastSlot.Put(last)

	for i := range p {
		if at := (*last + i) % len(p); p[at].mu.TryLock() {
			*last = at
			return &p[at]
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

func (s *slot) clear() error {
	it, ok := s.iter.(*pebble.Iterator)
	s.iter = nil
	if !ok {
		return nil
	}

	return it.Close()
}

// seek calls f for each key that starts with prefix and has the same bloom filter prefix, or only
// for the first of them. A step to the next key may read another block.
func (v *View) seek(prefix []byte, onlyFirst bool, f func(key, value []byte) error) (err error) {
	pool := &v.others
	if prefix[0] == tableLeaf {
		pool = &v.leaves
	}

	s := pool.lock()
	pooled := true
	if s == nil {
		s = new(slot)
		pooled = false
	} else {
		defer s.mu.Unlock()
	}

	if v.closed.Load() {
		return ErrClosed
	}

	it, ok := s.iter.(*pebble.Iterator)
	if !ok {
		if it, err = snapshotOf(v).NewIter(iteratorOptions(prefix[0])); err != nil {
			return err
		}

		s.iter = it
	}

	for ok := seekPrefix(it, prefix, v.skipFilters); ok && bytes.HasPrefix(it.Key(), prefix); ok = it.Next() {
		if err = f(it.Key(), it.Value()); err != nil || onlyFirst {
			break
		}
	}

	if err == nil {
		err = it.Error()
	}

	if err != nil || !pooled {
		clearErr := s.clear()
		if err == nil {
			err = clearErr
		}
	}

	return damage(err)
}

// seekPrefix is it.SeekPrefixGE. With skipFilters it visits the same keys and reads no filter.
func seekPrefix(it *pebble.Iterator, prefix []byte, skipFilters bool) bool {
	if !skipFilters {
		return it.SeekPrefixGE(prefix)
	}

	it.SetBounds(prefix, immediateSuccessor(nil, prefix[:split(prefix)]))
	return it.SeekGE(prefix)
}

// iteratorOptions returns the options for look-ups in a table. Only leaves that exist are looked
// up, so their filters are not read in the last level, and the bounds skip the levels without
// leaves. Most subjects are absent, and need every filter.
func iteratorOptions(table byte) *pebble.IterOptions {
	if table == tableLeaf {
		return &pebble.IterOptions{LowerBound: []byte{tableLeaf}, UpperBound: []byte{tableLeaf + 1}}
	}

	return &pebble.IterOptions{UseL6Filters: true}
}
