package store

import (
	"math"
	"reflect"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// minShardBytes is the room, in bytes, that a shard of the cache needs for eight filters or a
// national list.
const minShardBytes = 3 << 20

// Pebble derives the number of shards from the number of cores, and does not cache a block that is
// larger than a shard.
func TestCacheHasItsShards(t *testing.T) {
	const gib = 1 << 30
	const normalMemory = false
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))

	for _, cores := range []int{1, 2, 4, 12, 13, 64} {
		runtime.GOMAXPROCS(cores)
		for _, memory := range []int64{math.MaxInt64, gib, 5 * gib, 20 * gib} {
			debug.SetMemoryLimit(memory)
			cache := pebble.NewCache(defaultCacheSize(normalMemory))
			shards := int64(reflect.ValueOf(cache).Elem().FieldByName("shards").Len())

			// Pebble takes the memtables out of the cache
			if room := (cache.MaxSize() - 2*memTableSize) / shards; room < minShardBytes {
				t.Errorf("on %d cores with a limit of %d bytes: %d shards of %d bytes, want at least %d bytes",
					cores, memory, shards, room, minShardBytes)
			}

			cache.Unref()
		}
	}
}

// Tables grow only in a state of several levels, which is too large for a test. So this reads the
// options of an open database. The cache gets a quarter of the memory limit.
func TestDatabaseHasItsOptions(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(2 << 30))

	o := reflect.ValueOf(dbOf(openStore(t, vfs.NewMem()).db)).Elem().FieldByName("opts").Elem()
	if got, want := o.FieldByName("Cache").Elem().FieldByName("maxSize").Int(), int64(512<<20); got != want {
		t.Errorf("the cache has %d bytes, want %d", got, want)
	}

	for level, size := range o.FieldByName("TargetFileSizes").Seq2() {
		if size.Int() > sstableSize {
			t.Errorf("tables of level %v have %d bytes, want at most %d", level, size.Int(), sstableSize)
		}
	}

	if got := o.FieldByName("MaxOpenFiles").Int(); got != int64(maxOpenSSTables()) {
		t.Errorf("%d files may be open, want %d", got, maxOpenSSTables())
	}
}

// countBlockReads returns how many blocks f asks the cache for, and how many of them were not there.
func countBlockReads(s *Store, f func()) (requested, missed int64) {
	before := dbOf(s.db).Metrics().BlockCache
	f()
	after := dbOf(s.db).Metrics().BlockCache
	return after.Hits + after.Misses - before.Hits - before.Misses, after.Misses - before.Misses
}

// compactAndView moves all data to the last level and returns a view. Pebble has then stopped reading
// tables in the background.
func compactAndView(t *testing.T, s *Store) *View {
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

// Looking up 50 values that each fill a block reads about 50 blocks, and not their neighbours too.
func TestWithValueReadsOneDataBlock(t *testing.T) {
	const parts = 100
	s := openStore(t, vfs.NewMem())
	b := s.NewBatch()
	for position := range uint64(parts) {
		b.Set(LeafPartKey("310000", position, 0), make([]byte, 4000)) // fills a block
	}

	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	v := compactAndView(t, s)
	found := 0
	requested, _ := countBlockReads(s, func() {
		// downwards, or Pebble would step instead of seeking
		for position := uint64(parts - 1); position < parts; position -= 2 {
			err := v.WithValue(LeafPartKey("310000", position, 0), func([]byte) error {
				found++
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	})
	if found != parts/2 {
		t.Errorf("number of parts found = %v, want %v", found, parts/2)
	}

	if requested > parts/2+5 {
		t.Errorf("number of blocks read = %v, want at most %v", requested, parts/2+5)
	}
}
