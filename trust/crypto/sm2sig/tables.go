package sm2sig

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig/fixedbase"
)

// TableSize is the size of one key's table in bytes.
const TableSize int64 = 256 << 10

// missThreshold is the number of verifications without a table after which a key may evict another
// key's table. Building a table costs about 45 verifications.
const missThreshold = 64

// Tables manages precomputed tables within a memory budget. A table makes verification under its
// key about four times as fast and never changes the result. The caller selects the keys with
// SetKeys and builds the tables with BuildNext, which takes about 3 ms each.
//
// Keys get tables in acceptance order until the budget is full. After that, a key with 64 misses
// evicts the least recently used table, but only if that table was unused during those misses.
// Equally busy keys therefore do not evict each other.
//
// Tables is safe for concurrent use and starts no goroutine.
type Tables struct {
	clock atomic.Int64  // logical clock: counts misses
	wake  chan struct{} // signals that BuildNext may have work

	mu      sync.Mutex // held for at most one pass over the keys
	budget  int64
	used    int64 // bytes, including tables being built
	known   map[trust.KeyID]*knownKey
	order   []*knownKey // acceptance order
	waiting []*knownKey // for BuildNext
	built   []*knownKey // those with a table
}

// A knownKey is shared by all PublicKey values for the same point.
type knownKey struct {
	tables *Tables
	point  [fixedbase.PointSize]byte
	table  atomic.Pointer[fixedbase.Table]

	lastUse atomic.Int64 // clock at the last use of the table
	misses  atomic.Int64 // verifications without a table since it last competed for one
	since   atomic.Int64 // clock at the first of those misses

	building, removed bool // owned by tables.mu
}

// NewTables returns an empty Tables limited to budget bytes. A budget of 0 disables tables.
// NewTables first runs a self-test against the library. If that fails, tables must not be used with
// this machine or build.
func NewTables(budget int64) (*Tables, error) {
	if err := selfTest(fixedbase.NewTable); err != nil {
		return nil, err
	}

	return &Tables{budget: max(budget, 0), known: make(map[trust.KeyID]*knownKey), wake: make(chan struct{}, 1)}, nil
}

// SetKeys replaces the set of known keys. Keys that remain keep their tables, and the other tables
// are dropped. Duplicates are allowed, and zero keys are skipped.
func (t *Tables) SetKeys(keys []*PublicKey) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.replace(keys)
	t.enqueueAll()
}

// Admit is SetKeys for keys that may never be used: a key gets a table only after 64 misses.
func (t *Tables) Admit(keys []*PublicKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.replace(keys)
}

func (t *Tables) replace(keys []*PublicKey) {
	before := t.known
	t.known = make(map[trust.KeyID]*knownKey, len(keys))
	t.order = nil
	for _, k := range keys {
		if k == nil || k.point == nil {
			continue
		}

		n := t.known[k.id]
		if n == nil {
			if n = before[k.id]; n == nil {
				n = &knownKey{tables: t}
				copy(n.point[:], k.spki[len(spkiPrefix)+1:])
			}

			t.known[k.id] = n
			t.order = append(t.order, n)
		}

		k.known.Store(n)
	}

	for id, n := range before {
		if t.known[id] == nil {
			n.removed = true
			t.drop(n)
		}
	}
}

// SetBudget changes the memory budget in bytes. A budget of 0 disables tables. Excess tables are
// dropped immediately, least recently used first. Running verifications finish with their current
// table.
func (t *Tables) SetBudget(budget int64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	grew := budget > t.budget
	t.budget = max(budget, 0)
	for t.used > t.budget && len(t.built) > 0 {
		t.drop(t.leastRecentlyUsed())
	}

	if grew {
		t.enqueueAll()
	}
}

// enqueueAll queues every key without a table, in acceptance order.
func (t *Tables) enqueueAll() {
	t.waiting = nil
	for _, n := range t.order {
		if n.table.Load() == nil {
			t.waiting = append(t.waiting, n)
		}
	}

	t.wakeUp()
}

// Wake returns a channel that signals when BuildNext may have work.
func (t *Tables) Wake() <-chan struct{} { return t.wake }

// BuildNext builds the table of the next queued key. It returns false if no queued key fits the budget.
func (t *Tables) BuildNext() bool {
	n := t.next()
	if n == nil {
		return false
	}

	table, err := fixedbase.NewTable(n.point[:], fixedbase.KeyWindow)
	t.mu.Lock()
	defer t.mu.Unlock()

	n.building = false

	// NewTable cannot fail, because the point was validated when parsed. If it did, the key would
	// still work without a table.
	if err != nil || n.removed || t.used > t.budget {
		t.used -= TableSize
		return true
	}

	n.lastUse.Store(t.clock.Load())
	n.table.Store(table)
	t.built = append(t.built, n)
	return true
}

// next dequeues a key and reserves memory for its table.
func (t *Tables) next() *knownKey {
	t.mu.Lock()
	defer t.mu.Unlock()

	for len(t.waiting) > 0 {
		n := t.waiting[0]
		t.waiting = t.waiting[1:]
		if n.removed || n.building || n.table.Load() != nil || !t.makeRoom(n) {
			continue
		}

		n.building = true
		t.used += TableSize
		return n
	}

	t.waiting = nil
	return nil
}

// makeRoom reports whether n's table fits the budget. It may evict a table that was unused during
// n's misses.
func (t *Tables) makeRoom(n *knownKey) bool {
	competes := n.misses.Swap(0) >= missThreshold
	if t.used+TableSize <= t.budget {
		return true
	}

	if !competes || len(t.built) == 0 || t.used > t.budget {
		return false
	}

	idlest := t.leastRecentlyUsed()
	if idlest.lastUse.Load() >= n.since.Load() {
		return false
	}

	t.drop(idlest)
	return t.used+TableSize <= t.budget
}

// leastRecentlyUsed requires at least one built table.
func (t *Tables) leastRecentlyUsed() *knownKey {
	return slices.MinFunc(t.built, func(a, b *knownKey) int { return int(a.lastUse.Load() - b.lastUse.Load()) })
}

// drop drops n's table, if it has one.
func (t *Tables) drop(n *knownKey) {
	at := slices.Index(t.built, n)
	if at < 0 {
		return
	}

	t.built = slices.Delete(t.built, at, at+1)
	t.used -= TableSize
	n.misses.Store(0)
	n.table.Store(nil)
}

func (t *Tables) wakeUp() {
	select {
	case t.wake <- struct{}{}:
	default: // already signalled
	}
}

// use records a use of the key and returns its table, or nil on a miss.
func (n *knownKey) use() *fixedbase.Table {
	if table := n.table.Load(); table != nil {
		// The clock advances only on misses, so this write is rare and uncontended.
		if now := n.tables.clock.Load(); n.lastUse.Load() != now {
			n.lastUse.Store(now)
		}

		return table
	}

	now := n.tables.clock.Add(1)
	switch n.misses.Add(1) {
	case 1:
		n.since.Store(now)
	case missThreshold:
		n.tables.enqueue(n)
	}

	return nil
}

// enqueue lets n compete for a table.
func (t *Tables) enqueue(n *knownKey) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if n.removed || n.building || t.budget < TableSize {
		n.misses.Store(0)
		return
	}

	t.waiting = append(t.waiting, n)
	t.wakeUp()
}

// TablesStats describes the state of Tables.
type TablesStats struct {
	Known  int    // keys
	Tables int    // keys with a table
	Bytes  int64  // including tables being built
	Budget int64  // in bytes; 0 if disabled
	Missed uint64 // verifications under known keys that had no table
}

// Stats returns the current statistics.
func (t *Tables) Stats() TablesStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return TablesStats{
		Known:  len(t.known),
		Tables: len(t.built),
		Bytes:  t.used,
		Budget: t.budget,
		Missed: uint64(t.clock.Load()),
	}
}
