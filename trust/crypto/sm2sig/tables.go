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
	missClock atomic.Int64  // logical clock: counts misses
	wakeCh    chan struct{} // signals that BuildNext may have work

	mu            sync.Mutex // held for at most one pass over the keys
	budgetBytes   int64
	usedBytes     int64 // including tables being built
	keysByID      map[trust.KeyID]*tableEntry
	orderedKeys   []*tableEntry // in acceptance order
	buildQueue    []*tableEntry // for BuildNext
	keysWithTable []*tableEntry
}

// A tableEntry is shared by all PublicKey values for the same point.
type tableEntry struct {
	tables *Tables
	point  [fixedbase.PointSize]byte
	table  atomic.Pointer[fixedbase.Table]

	lastUseTick   atomic.Int64 // missClock at the last use of the table
	missCount     atomic.Int64 // verifications without a table since it last competed for one
	firstMissTick atomic.Int64 // missClock at the first of those misses

	isBuilding, isRemoved bool // guarded by tables.mu
}

// NewTables returns an empty Tables limited to budgetBytes. A budget of 0 disables tables.
// NewTables first runs a self-test against the library. If that fails, tables must not be used with
// this machine or build.
func NewTables(budgetBytes int64) (*Tables, error) {
	if err := selfTest(fixedbase.NewTable); err != nil {
		return nil, err
	}

	return &Tables{
		budgetBytes: max(budgetBytes, 0),
		keysByID:    make(map[trust.KeyID]*tableEntry),
		wakeCh:      make(chan struct{}, 1),
	}, nil
}

// SetKeys replaces the set of known keys. Keys that remain keep their tables, and the other tables
// are dropped. Duplicates are allowed, and zero keys are skipped.
func (t *Tables) SetKeys(keys []*PublicKey) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.replaceKeys(keys)
	t.enqueueAll()
}

// SetKeysLazy is SetKeys for keys that may never be used: a key gets a table only after 64 misses.
func (t *Tables) SetKeysLazy(keys []*PublicKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.replaceKeys(keys)
}

func (t *Tables) replaceKeys(keys []*PublicKey) {
	oldKeys := t.keysByID
	t.keysByID = make(map[trust.KeyID]*tableEntry, len(keys))
	t.orderedKeys = nil
	for _, k := range keys {
		if k == nil || k.point == nil {
			continue
		}

		entry := t.keysByID[k.id]
		if entry == nil {
			if entry = oldKeys[k.id]; entry == nil {
				entry = &tableEntry{tables: t}
				copy(entry.point[:], k.spki[len(spkiPrefix)+1:])
			}

			t.keysByID[k.id] = entry
			t.orderedKeys = append(t.orderedKeys, entry)
		}

		k.tableEntry.Store(entry)
	}

	for id, entry := range oldKeys {
		if t.keysByID[id] == nil {
			entry.isRemoved = true
			t.dropTable(entry)
		}
	}
}

// SetBudget changes the memory budget in bytes. A budget of 0 disables tables. Excess tables are
// dropped immediately, least recently used first. Running verifications finish with their current
// table.
func (t *Tables) SetBudget(budgetBytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	grew := budgetBytes > t.budgetBytes
	t.budgetBytes = max(budgetBytes, 0)
	for t.usedBytes > t.budgetBytes && len(t.keysWithTable) > 0 {
		t.dropTable(t.leastRecentlyUsed())
	}

	if grew {
		t.enqueueAll()
	}
}

// enqueueAll queues every key without a table, in acceptance order.
func (t *Tables) enqueueAll() {
	t.buildQueue = nil
	for _, key := range t.orderedKeys {
		if key.table.Load() == nil {
			t.buildQueue = append(t.buildQueue, key)
		}
	}

	t.signalWork()
}

// WorkAvailable returns a channel that signals when BuildNext may have work.
func (t *Tables) WorkAvailable() <-chan struct{} { return t.wakeCh }

// BuildNext builds the table of the next queued key. It returns false if no queued key fits the budget.
func (t *Tables) BuildNext() bool {
	key := t.reserveNextBuild()
	if key == nil {
		return false
	}

	table, err := fixedbase.NewTable(key.point[:], fixedbase.KeyWindowBits)
	t.mu.Lock()
	defer t.mu.Unlock()

	key.isBuilding = false

	// NewTable cannot fail, because the point was validated when parsed. If it did, the key would
	// still work without a table.
	if err != nil || key.isRemoved || t.usedBytes > t.budgetBytes {
		t.usedBytes -= TableSize
		return true
	}

	key.lastUseTick.Store(t.missClock.Load())
	key.table.Store(table)
	t.keysWithTable = append(t.keysWithTable, key)
	return true
}

// reserveNextBuild takes the next eligible key from the build queue and reserves memory for its
// table.
func (t *Tables) reserveNextBuild() *tableEntry {
	t.mu.Lock()
	defer t.mu.Unlock()

	for len(t.buildQueue) > 0 {
		key := t.buildQueue[0]
		t.buildQueue = t.buildQueue[1:]
		if key.isRemoved || key.isBuilding || key.table.Load() != nil || !t.makeRoom(key) {
			continue
		}

		key.isBuilding = true
		t.usedBytes += TableSize
		return key
	}

	t.buildQueue = nil
	return nil
}

// makeRoom reports whether key's table fits the budget. It may evict a table that was unused during
// key's misses.
func (t *Tables) makeRoom(key *tableEntry) bool {
	canEvict := key.missCount.Swap(0) >= missThreshold
	if t.usedBytes+TableSize <= t.budgetBytes {
		return true
	}

	if !canEvict || len(t.keysWithTable) == 0 || t.usedBytes > t.budgetBytes {
		return false
	}

	lruKey := t.leastRecentlyUsed()
	if lruKey.lastUseTick.Load() >= key.firstMissTick.Load() {
		return false
	}

	t.dropTable(lruKey)
	return t.usedBytes+TableSize <= t.budgetBytes
}

// leastRecentlyUsed returns the key whose table has been unused the longest. At least one key must
// have a table.
func (t *Tables) leastRecentlyUsed() *tableEntry {
	return slices.MinFunc(
		t.keysWithTable,
		func(a, b *tableEntry) int { return int(a.lastUseTick.Load() - b.lastUseTick.Load()) },
	)
}

// dropTable drops key's table, if it has one.
func (t *Tables) dropTable(key *tableEntry) {
	i := slices.Index(t.keysWithTable, key)
	if i < 0 {
		return
	}

	t.keysWithTable = slices.Delete(t.keysWithTable, i, i+1)
	t.usedBytes -= TableSize
	key.missCount.Store(0)
	key.table.Store(nil)
}

func (t *Tables) signalWork() {
	select {
	case t.wakeCh <- struct{}{}:
	default: // already signalled
	}
}

// useTable records a use of the key and returns its table, or nil on a miss.
func (e *tableEntry) useTable() *fixedbase.Table {
	if table := e.table.Load(); table != nil {
		// The clock advances only on misses, so this write is rare and uncontended.
		if now := e.tables.missClock.Load(); e.lastUseTick.Load() != now {
			e.lastUseTick.Store(now)
		}

		return table
	}

	now := e.tables.missClock.Add(1)
	switch e.missCount.Add(1) {
	case 1:
		e.firstMissTick.Store(now)
	case missThreshold:
		e.tables.enqueueBuild(e)
	}

	return nil
}

// enqueueBuild lets key compete for a table.
func (t *Tables) enqueueBuild(key *tableEntry) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if key.isRemoved || key.isBuilding || t.budgetBytes < TableSize {
		key.missCount.Store(0)
		return
	}

	t.buildQueue = append(t.buildQueue, key)
	t.signalWork()
}

// TablesStats describes the state of Tables.
type TablesStats struct {
	KnownKeyCount int
	TableCount    int    // keys with a table
	UsedBytes     int64  // including tables being built
	BudgetBytes   int64  // in bytes; 0 if disabled
	Misses        uint64 // verifications under known keys that had no table
}

// Stats returns the current statistics.
func (t *Tables) Stats() TablesStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	return TablesStats{
		KnownKeyCount: len(t.keysByID),
		TableCount:    len(t.keysWithTable),
		UsedBytes:     t.usedBytes,
		BudgetBytes:   t.budgetBytes,
		Misses:        uint64(t.missClock.Load()),
	}
}
