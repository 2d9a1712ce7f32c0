package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// The same sequence of writes and deletions gives the same database with SetUnindexed as with Set.
func TestUnindexedKeysKeepTheirOrderWithDeletions(t *testing.T) {
	key := func(n byte) []byte { return EventKey("310000", someKind, trust.Subject{n}, "A", 1<<(8*n), 0) }
	s := openStore(t, vfs.NewMem())
	want := openStore(t, vfs.NewMem())
	unindexed := s.NewBatch()
	plain := want.NewBatch()
	for b, set := range map[*Batch]func([]byte){
		unindexed: unindexed.SetUnindexed,
		plain:     func(k []byte) { plain.Set(k, nil) },
	} {
		set(key(5))
		set(key(1))
		b.Delete(key(1))
		set(key(3))
		set(key(2))
		b.DeleteRange(key(2), key(4))
		set(key(3))
		set(key(0))
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	if digestOf(t, s) != digestOf(t, want) {
		t.Error("SetUnindexed and Set give different databases")
	}
}

// Replicas group entries into batches differently. They would disagree if a command missed the
// events of an earlier entry.
func TestABatchReadsItsUnindexedKeys(t *testing.T) {
	b := openStore(t, vfs.NewMem()).NewBatch()
	defer b.Discard()

	lower, upper := AuthorityEventRange("310000", someKind, trust.Subject{1}, "A")
	for i, scan := range []func(lower, upper []byte, f func(key, value []byte) error) error{b.Scan, b.ScanReverse} {
		b.SetUnindexed(EventKey("310000", someKind, trust.Subject{1}, "A", uint64(i), 0))
		b.Delete(MetaKey("another table"))
		seen := 0
		err := scan(lower, upper, func(_, _ []byte) error {
			seen++
			return nil
		})
		if err != nil || seen != i+1 {
			t.Errorf("scan %d sees %d events, %v, want %d", i, seen, err, i+1)
		}
	}
}
