package sm2sig

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm2sig/fixedbase"
)

// TableSize is what the table of one known key takes of a budget, in bytes.
const TableSize int64 = 256 << 10

// worthwhile is how many verifications under a key without a table let it compete for the table of another: a table
// costs about 45 of them to build.
const missThreshold = 64

// Tables keeps the tables with which signatures under known keys are verified about four times as fast, within a budget
// of bytes. Which keys are known is for the caller to say (Adopt); so is when a table is built (BuildNext), as that takes
// about 3 ms. A key without a table is verified as any other; what a table changes is the time that an answer takes,
// never the answer.
//
// While the budget has room, each known key gets a table in the order of adoption. When it is used up, a key that was
// verified 64 times without one takes the place of the table that was not used for longest, provided that was not used
// at all meanwhile: among keys in equal use none drives out another.
//
// It is safe for concurrent use and starts no goroutine.
type Tables struct {
	clock atomic.Int64  // verifications under known keys without a table
	wake  chan struct{} // holds one token while BuildNext may have something to do

	mu      sync.Mutex // held for no longer than a walk over the keys
	budget  int64
	used    int64 // bytes of the tables that are there or being built
	known   map[trust.KeyID]*knownKey
	order   []*knownKey // of adoption
	waiting []*knownKey // for BuildNext
	built   []*knownKey // those with a table
}

// A knownKey is shared by all PublicKeys of one key.
type knownKey struct {
	tables *Tables
	point  [fixedbase.PointSize]byte
	table  atomic.Pointer[fixedbase.Table]

	lastUse atomic.Int64 // clock at the last use of the table
	misses  atomic.Int64 // verifications without a table since it last competed for one
	since   atomic.Int64 // clock at the first of those

	building, removed bool // owned by tables.mu
}

// NewTables returns tables of at most budget bytes in all, for no keys yet; 0 switches them off. Before, it compares this
// way of verifying with the library's on known and random signatures. An error says that they differ: then this machine
// or this build must not use it.
func NewTables(budget int64) (*Tables, error) {
	if err := selfTest(fixedbase.NewTable); err != nil {
		return nil, err
	}
	return &Tables{budget: max(budget, 0), known: make(map[trust.KeyID]*knownKey), wake: make(chan struct{}, 1)}, nil
}

// Adopt says which keys are known from now on. Those known before keep their table, the tables of others are dropped.
// Several PublicKeys may be one key. Zero keys are skipped.
func (t *Tables) Adopt(keys []*PublicKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.known
	t.known, t.order = make(map[trust.KeyID]*knownKey, len(keys)), nil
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
	t.enqueueAll()
}

// SetBudget changes the bytes that all tables may take; 0 switches them off. Tables beyond it are dropped at once, the one
// not used for longest first; verifications under way end with the table that they have.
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

// waitAll has all keys without a table wait for one, in the order of adoption: there may be room for them now.
func (t *Tables) enqueueAll() {
	t.waiting = nil
	for _, n := range t.order {
		if n.table.Load() == nil {
			t.waiting = append(t.waiting, n)
		}
	}
	t.wakeUp()
}

// Wake returns a channel that holds a token when BuildNext may have something to do.
func (t *Tables) Wake() <-chan struct{} { return t.wake }

// BuildNext builds the table of one key that should have one. It returns false when there is none left to build, as far
// as the budget reaches.
func (t *Tables) BuildNext() bool {
	n := t.next()
	if n == nil {
		return false
	}
	table, err := fixedbase.NewTable(n.point[:], fixedbase.KeyWindow)
	t.mu.Lock()
	defer t.mu.Unlock()
	n.building = false
	// The key's point was checked when it was read, so an error cannot be; a key without a table is well served anyhow.
	if err != nil || n.removed || t.used > t.budget {
		t.used -= TableSize
		return true
	}
	n.lastUse.Store(t.clock.Load())
	n.table.Store(table)
	t.built = append(t.built, n)
	return true
}

// next takes the next key out of those waiting and reserves the room for its table.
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

// makeRoom reports whether there is room for n's table, if need be in place of one that was not used while n was.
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

// idlest returns the key whose table was not used for longest; there is one.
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
	default: // there is a token already
	}
}

// use returns the table of a known key, or nil where it has none and the library must serve.
func (n *knownKey) use() *fixedbase.Table {
	if table := n.table.Load(); table != nil {
		// The clock stands still while all keys in use have a table, so this is no contended write.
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

// want lets n compete for a table.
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

// A TablesStats says what Tables hold.
type TablesStats struct {
	Known  int    // keys
	Tables int    // of them with a table
	Bytes  int64  // of the tables, also of one being built
	Budget int64  // in bytes; 0: switched off
	Missed uint64 // verifications under known keys that had no table
}

// Stats returns what t holds now.
func (t *Tables) Stats() TablesStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return TablesStats{Known: len(t.known), Tables: len(t.built), Bytes: t.used, Budget: t.budget, Missed: uint64(t.clock.Load())}
}
