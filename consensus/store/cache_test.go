package store

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// The compiler does not compare newCache with the function of Pebble that it links to.
func TestCacheHasItsShards(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, c := range []struct {
		cache, state int64
		want         int
	}{
		{minCache, 0, manyShards},
		{minCache, gib, manyShards},
		{minCache, 2 * gib, fewShards},
		{defaultCache(20 * gib), 20 * gib, fewShards},
		{4 * gib, 20 * gib, manyShards},
		{8 * mib, 0, 2},
		{mib, gib, 1},
	} {
		cache := newCache(c.cache, cacheShards(c.cache, c.state))
		if got := reflect.ValueOf(cache).Elem().FieldByName("shards").Len(); got != c.want || cache.MaxSize() != c.cache {
			t.Errorf("for a state of %d bytes: %d bytes in %d shards, want %d in %d", c.state, cache.MaxSize(), got, c.cache, c.want)
		}
		cache.Unref()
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
	if err := s.Compact(t.Context()); err != nil {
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

// One filter for this many keys would be larger than a shard, and every look-up would read it again.
func TestFiltersStayInTheCache(t *testing.T) {
	const events, asked = 1_600_000, 1000
	s := openAt(t, vfs.NewMem())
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

// A list that is larger than a shard is never cached. Its neighbours must not be read with it.
func TestLargeListDoesNotSlowOtherKeys(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	list := make([]byte, 2*minShard)
	_, _ = rand.NewChaCha8([32]byte{}).Read(list)
	b := s.NewBatch()
	b.Set(UsedKey(trust.Digest{1}), []byte{1})
	b.Set(ListKey("310000", trust.Digest{}), list)
	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}
	v := settled(t, s)
	ask := func() {
		for i := range byte(100) {
			if got, err := v.Load(UsedKey(trust.Digest{i % 3})); err != nil || (got != nil) != (i%3 == 1) {
				t.Fatalf("Load(key %d) = %v, %v", i%3, got, err)
			}
		}
	}
	ask()
	if _, missed := blocksRead(s, ask); missed > 10 {
		t.Errorf("repeating 100 reads missed the cache %d times, want hardly ever", missed)
	}
}
