//go:build integration

package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// Pebble v2.1.7 charges its memtables to the cache (DB.newMemTable). A cache that is smaller than
// they are keeps no block.
func TestSmallCacheStillCaches(t *testing.T) {
	cfg := openStore(t, vfs.NewMem()).cfg
	cfg.FS = vfs.NewMem()
	cfg.CacheBytes = 8 << 20
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { s.Close() })
	for position := range uint64(3 * memTableSize / 4000) { // lets the memtables reach their full size
		b := s.NewBatch()
		b.Set(LeafPartKey("310000", position, 0), make([]byte, 4000))
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	v := compactAndView(t, s)
	_, missed := countBlockReads(s, func() {
		for i := range uint64(1000) {
			if _, err := v.Load(LeafPartKey("310000", i%10*100, 0)); err != nil {
				t.Fatal(err)
			}
		}
	})
	if missed > 500 {
		t.Errorf("1000 reads of 10 keys missed the cache %d times, want a few", missed)
	}
}

// One filter for this many keys would be larger than a shard, and every lookup would read it again.
func TestFiltersStayInTheCache(t *testing.T) {
	const (
		events  = 1_800_000
		lookups = 1000
	)
	s := openWithSmallShards(t)
	subject := func(n uint64) (s trust.Subject) {
		binary.BigEndian.PutUint64(s[:], n*(math.MaxUint64/(2*events)))
		return s
	}

	err := s.IngestSorted("events", func(put func(key, value []byte)) {
		for n := range uint64(events) {
			put(EventKey("310000", someKind, subject(2*n), "police", n, 0), nil)
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	v := compactAndView(t, s)
	lookUpKeys := func() {
		for i := range uint64(lookups) {
			n := i*(2*events/lookups) + i%2
			found := uint64(0)
			err := v.ScanPrefix(EventPrefix("310000", someKind, subject(n)), func(_, _ []byte) error {
				found++
				return nil
			})
			if err != nil || found != 1-n%2 {
				t.Fatalf("subject %d: %d events, %v, want %d", n, found, err, 1-n%2)
			}
		}
	}

	lookUpKeys()
	if _, missed := countBlockReads(s, lookUpKeys); missed > lookups/100 {
		t.Errorf("repeating %d lookups missed the cache %d times, want hardly ever", lookups, missed)
	}
}

// A value that is larger than a shard is never cached. The keys before it must not be read with it.
func TestLargeValuesDoNotSlowOtherKeys(t *testing.T) {
	s := openWithSmallShards(t)
	large := make([]byte, 2*minShardBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	tables := []byte{tableLegacyList, tableListFacts}
	b := s.NewBatch()
	for _, table := range tables {
		b.Set([]byte{table - 1, 1}, []byte{1})
		b.Set([]byte{table, 1}, large)
	}

	if err := b.Commit(); err != nil {
		t.Fatal(err)
	}

	v := compactAndView(t, s)
	for _, table := range tables {
		lookUpKeys := func() {
			for i := range byte(99) {
				if got, err := v.Load([]byte{table - 1, i % 3}); err != nil || (got != nil) != (i%3 == 1) {
					t.Fatalf("Load(key %d before table %c) = %v, %v", i%3, table, got, err)
				}
			}
		}

		lookUpKeys()
		if _, missed := countBlockReads(s, lookUpKeys); missed > 10 {
			t.Errorf("repeating 99 reads before table %c missed the cache %d times, want hardly ever", table, missed)
		}
	}
}

// A snapshot of 200,000 events is sent and received in constant memory.
func TestArchiveInConstantMemory(t *testing.T) {
	from := openStore(t, DiskFS, t.TempDir())
	to := openStore(t, DiskFS, t.TempDir())
	value := bytes.Repeat([]byte("x"), 120)
	random := rand.New(rand.NewPCG(1, 1))
	for index := uint64(1); index <= 200; index++ {
		b := from.NewBatch()
		for i := range uint32(1000) {
			var subject trust.Subject
			for j := range subject {
				subject[j] = byte(random.Uint32())
			}

			for j := range value {
				value[j] = byte(random.Uint32())
			}

			b.Set(EventKey("310000", someKind, subject, "police", index, i), value)
		}

		b.SetLastApplied(index, 1)
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	c, err := from.Checkpoint()
	if err != nil {
		t.Fatal(err)
	}

	archive := c.Reader()
	defer archive.Close()

	var before runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	in := &heapSamplingReader{r: archive, baseline: before.HeapAlloc}
	if err := to.Restore(in); err != nil {
		t.Fatal(err)
	}

	if size := c.Header().Size; size < 20<<20 {
		t.Fatalf("the archive has %d bytes: the test shows nothing", size)
	}

	if limit := uint64(16 << 20); in.peakBytes > limit {
		t.Errorf("restoring %d bytes took %d of memory, want %d at most", c.Header().Size, in.peakBytes, limit)
	}

	if got, want := appliedIndex(t, to), uint64(200); got != want {
		t.Errorf("applied after the restore = %d, want %d", got, want)
	}
}

// heapSamplingReader records the maximum live heap above baseline while r is read.
type heapSamplingReader struct {
	r                   interface{ Read([]byte) (int, error) }
	baseline, peakBytes uint64
	read, nextSampleAt  int
}

func (p *heapSamplingReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	if p.read += n; p.read >= p.nextSampleAt {
		p.nextSampleAt = p.read + 4<<20
		var now runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&now)
		if now.HeapAlloc > p.baseline {
			p.peakBytes = max(p.peakBytes, now.HeapAlloc-p.baseline)
		}
	}

	return n, err
}

// openWithSmallShards opens a store as on 12 cores, where the default cache has its smallest
// shards, of 3.3 MiB.
func openWithSmallShards(t *testing.T) *Store {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(12))
	return openStore(t, vfs.NewMem())
}
