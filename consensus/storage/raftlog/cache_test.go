package raftlog

import (
	"bytes"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// After random appends and deletions, GetLog, which uses the cache, agrees with readEntry, which
// reads the file.
func TestCacheAgreesWithFile(t *testing.T) {
	l, err := openLog(filepath.Join(t.TempDir(), "log.db"), withoutSync)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	random := rand.New(rand.NewPCG(1, 2))
	for term := uint64(1); term < 200; term++ {
		last := l.lastIndex.Load()
		near := max(last, 4) - random.Uint64N(4)
		switch random.IntN(6) {
		case 0:
			err = l.DeleteRange(near, last)
		case 1:
			err = l.DeleteRange(1, near)
		case 2: // overwrites entries or leaves a gap
			storeEntryRange(t, l, near+2, near+3, term)
		default:
			storeEntryRange(t, l, last+1, last+3, term)
		}

		if err != nil {
			t.Fatal(err)
		}

		for index := range l.lastIndex.Load() + 5 {
			var got, want raft.Log
			err := l.GetLog(index, &got)
			wantErr := l.readEntry(index, &want)
			if err != wantErr {
				t.Fatalf("step %d, entry %d: GetLog() = %v, want %v", term, index, err, wantErr)
			}

			if got.Term != want.Term {
				t.Fatalf("step %d, entry %d: term = %v, want %v", term, index, got.Term, want.Term)
			}

			if !bytes.Equal(got.Data, want.Data) {
				t.Fatalf("step %d, entry %d: the cached data differs from the file", term, index)
			}
		}
	}
}

func TestCacheIsBounded(t *testing.T) {
	for size, want := range map[int]int{1: maxCachedEntries, maxCachedBytes / 4: 4, maxCachedBytes + 1: 0} {
		var r entryCache
		data := make([]byte, size)
		for index := range uint64(2 * maxCachedEntries) {
			r.add([]*raft.Log{{Index: index + 1, Data: data}})
		}

		if len(r.entries) != want {
			t.Errorf("entries of %d bytes: number of cached entries = %d, want %d", size, len(r.entries), want)
		}

		if r.load(2*maxCachedEntries, new(raft.Log)) != (want > 0) {
			t.Errorf("entries of %d bytes: the last entry is cached: %t, want %t", size, want == 0, want > 0)
		}
	}
}

// The decoder writes into the slices of its target, which may be those of a cached entry.
func TestReusedTargetLeavesCacheIntact(t *testing.T) {
	l, err := openLog(filepath.Join(t.TempDir(), "log.db"), withoutSync)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	if err := l.StoreLogs([]*raft.Log{{Index: 1, Data: []byte("one")}, {Index: 2, Data: []byte("two")}}); err != nil {
		t.Fatal(err)
	}

	l.cache.dropThrough(1)
	var e raft.Log
	for i, want := range []string{"one", "two", "one", "two"} {
		if err := l.GetLog(uint64(i%2+1), &e); err != nil || string(e.Data) != want {
			t.Errorf("read %d = %q, %v, want %q", i, e.Data, err, want)
		}
	}
}
