package store

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// minShard is the room, in bytes, that a shard of the cache needs for eight filters or a national list.
const minShard = 3 << 20

// Pebble derives the number of shards from the number of cores, and does not cache a block that is larger than a shard.
func TestCacheHasItsShards(t *testing.T) {
	const gib = 1 << 30
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, cores := range []int{1, 2, 4, 12, 13, 64} {
		runtime.GOMAXPROCS(cores)
		for _, state := range []int64{0, 5 * gib, 20 * gib} {
			cache := pebble.NewCache(defaultCache(state, false))
			shards := int64(reflect.ValueOf(cache).Elem().FieldByName("shards").Len())
			if room := (cache.MaxSize() - 2*memTableSize) / shards; room < minShard { // Pebble takes the memtables out of the cache
				t.Errorf("on %d cores with a state of %d bytes: %d shards of %d bytes, want at least %d bytes", cores, state, shards, room, minShard)
			}
			cache.Unref()
		}
	}
}

// openWithSmallShards opens a store as on 12 cores, where the default cache has its smallest shards, of 3.3 MiB.
func openWithSmallShards(t *testing.T) *Store {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(12))
	return openAt(t, vfs.NewMem())
}

// Tables grow only in a state of several levels, which is too large for a test. So this reads the options of an open database.
func TestDatabaseHasItsOptions(t *testing.T) {
	o := reflect.ValueOf(dbOf(openAt(t, vfs.NewMem()).db)).Elem().FieldByName("opts").Elem()
	if got, want := o.FieldByName("Cache").Elem().FieldByName("maxSize").Int(), int64(minCache); got != want {
		t.Errorf("the cache has %d bytes, want %d", got, want)
	}
	for level, size := range o.FieldByName("TargetFileSizes").Seq2() {
		if size.Int() > tableSize {
			t.Errorf("tables of level %v have %d bytes, want at most %d", level, size.Int(), tableSize)
		}
	}
	if got := o.FieldByName("MaxOpenFiles").Int(); got != int64(openTables()) {
		t.Errorf("%d files may be open, want %d", got, openTables())
	}
}

// blocksRead returns how many blocks f asks the cache for, and how many of them were not there.
func blocksRead(s *Store, f func()) (asked, missed int64) {
	before := dbOf(s.db).Metrics().BlockCache
	f()
	after := dbOf(s.db).Metrics().BlockCache
	return after.Hits + after.Misses - before.Hits - before.Misses, after.Misses - before.Misses
}

// settled moves all data to the last level and returns a view. Pebble has then stopped reading tables in the background.
func settled(t *testing.T, s *Store) *View {
	t.Helper()
	if err := s.compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	for dbOf(s.db).Metrics().Table.PendingStatsCollectionCount > 0 {
		runtime.Gosched()
	}
	v, err := s.View()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { v.Close() })
	return v
}

// Pebble v2.1.7 charges its memtables to the cache (DB.newMemTable). A cache that is smaller than they are keeps no block.
func TestSmallCacheStillCaches(t *testing.T) {
	cfg := openAt(t, vfs.NewMem()).cfg
	cfg.FS, cfg.Cache = vfs.NewMem(), 8<<20
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	for position := range uint64(3 * memTableSize / 4000) { // lets the memtables reach their full size
		b := s.NewBatch()
		b.Set(PartKey("310000", position, 0), make([]byte, 4000))
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	v := settled(t, s)
	_, missed := blocksRead(s, func() {
		for i := range uint64(1000) {
			if _, err := v.Load(PartKey("310000", i%10*100, 0)); err != nil {
				t.Fatal(err)
			}
		}
	})
	if missed > 500 {
		t.Errorf("1000 reads of 10 keys missed the cache %d times, want a few", missed)
	}
}

// One filter for this many keys would be larger than a shard, and every look-up would read it again.
func TestFiltersStayInTheCache(t *testing.T) {
	const events, asked = 1_800_000, 1000
	s := openWithSmallShards(t)
	subject := func(n uint64) (s trust.Subject) {
		binary.BigEndian.PutUint64(s[:], n*(math.MaxUint64/(2*events)))
		return s
	}
	if err := s.Fill("events", func(put func(key, value []byte)) {
		for n := range uint64(events) {
			put(EventKey("310000", 1, subject(2*n), "police", n, 0), nil)
		}
	}); err != nil {
		t.Fatal(err)
	}
	v := settled(t, s)
	ask := func() {
		for i := range uint64(asked) {
			n, found := i*(2*events/asked)+i%2, uint64(0)
			if err := v.ScanPrefix(EventPrefix("310000", 1, subject(n)), func(_, _ []byte) error { found++; return nil }); err != nil || found != 1-n%2 {
				t.Fatalf("subject %d: %d events, %v, want %d", n, found, err, 1-n%2)
			}
		}
	}
	ask()
	if _, missed := blocksRead(s, ask); missed > asked/100 {
		t.Errorf("repeating %d look-ups missed the cache %d times, want hardly ever", asked, missed)
	}
}

func TestPeekReadsOneDataBlock(t *testing.T) {
	const parts = 100
	s := openAt(t, vfs.NewMem())
	b := s.NewBatch()
	for position := range uint64(parts) {
		b.Set(PartKey("310000", position, 0), make([]byte, 4000)) // fills a block
	}
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
	v, found := settled(t, s), 0
	asked, _ := blocksRead(s, func() {
		for position := uint64(parts - 1); position < parts; position -= 2 { // downwards, or Pebble would step instead of seeking
			if err := v.Peek(PartKey("310000", position, 0), func([]byte) error { found++; return nil }); err != nil {
				t.Fatal(err)
			}
		}
	})
	if found != parts/2 || asked > parts/2+5 {
		t.Errorf("%d parts were found in %d blocks, want %d in as many and an index", found, asked, parts/2)
	}
}

// A value that is larger than a shard is never cached. The keys before it must not be read with it.
func TestLargeValuesDoNotSlowOtherKeys(t *testing.T) {
	s := openWithSmallShards(t)
	large := make([]byte, 2*minShard)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	tables := []byte{tableList, tableFacts}
	b := s.NewBatch()
	for _, table := range tables {
		b.Set([]byte{table - 1, 1}, []byte{1})
		b.Set([]byte{table, 1}, large)
	}
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
	v := settled(t, s)
	for _, table := range tables {
		ask := func() {
			for i := range byte(99) {
				if got, err := v.Load([]byte{table - 1, i % 3}); err != nil || (got != nil) != (i%3 == 1) {
					t.Fatalf("Load(key %d before table %c) = %v, %v", i%3, table, got, err)
				}
			}
		}
		ask()
		if _, missed := blocksRead(s, ask); missed > 10 {
			t.Errorf("repeating 99 reads before table %c missed the cache %d times, want hardly ever", table, missed)
		}
	}
}
