package state

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The key prefixes of the tables for idempotency keys; see package store.
const (
	keyTable   = 'k'
	queueTable = 'o'
)

// An authority above the limit loses its oldest keys, batch by batch. Other authorities keep
// theirs. The bound is independent of batch sizes. The queue has a row for each batch that is kept,
// and one for each authority.
func TestIdempotencyKeysAreBounded(t *testing.T) {
	s, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	retention := idempotencyKeyRetention{maxKeys: 10, now: 1000}
	hasKey := func(authority, key string) (found bool) {
		t.Helper()
		b := s.NewBatch()
		defer b.Discard()

		var u idempotencyRecord
		found, err = loadOptional(b, store.IdempotencyRecordKey(idempotencyKeyDigest(authority, key)), &u)
		if err != nil {
			t.Fatal(err)
		}

		return found
	}

	countRows := func(table byte) (n int) {
		t.Helper()
		b := s.NewBatch()
		defer b.Discard()

		err := b.Scan([]byte{table}, []byte{table + 1}, func(_, _ []byte) error {
			n++
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}

		return n
	}

	next := 0
	writeBatchWithKeys := func(authority string, keys int) {
		t.Helper()
		parts := make([]BatchPart, keys)
		for i := range parts {
			parts[i] = BatchPart{IdempotencyKey: fmt.Sprint("key-", next), EventCount: 1}
			next++
		}

		b := s.NewBatch()
		signed := &statuslog.SignedBatch{Batch: statuslog.Batch{Authority: authority}, Digest: trust.Digest{byte(next)}}
		if _, err := retention.recordKeys(b, signed, parts); err != nil {
			t.Fatal(err)
		}

		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}
	}

	writeBatchWithKeys("B", 2) // key-0, key-1
	for range 12 {
		writeBatchWithKeys("A", 1) // key-2 to key-13
	}

	if hasKey("A", "key-3") {
		t.Error("after 12 keys of A: key-3 is kept, want only the last ten")
	}

	if !hasKey("A", "key-4") {
		t.Error("after 12 keys of A: key-4 is gone, want the last ten kept")
	}

	if got := countRows(keyTable); got != 12 {
		t.Errorf("after 12 keys of A: number of keys = %d, want 12", got)
	}

	if got := countRows(queueTable); got != 13 {
		t.Errorf("after 12 keys of A: number of queue rows = %d, want 13", got)
	}

	writeBatchWithKeys("A", 8) // key-14 to key-21
	if hasKey("A", "key-11") {
		t.Error("after 20 keys of A: key-11 is kept, want only the last ten")
	}

	if !hasKey("A", "key-12") {
		t.Error("after 20 keys of A: key-12 is gone, want the last ten kept")
	}

	if got := countRows(keyTable); got != 12 {
		t.Errorf("after 20 keys of A: number of keys = %d, want 12", got)
	}

	writeBatchWithKeys("A", 11) // one batch above the limit
	if countRows(keyTable) != 2 {
		t.Errorf("%d keys are kept, want B's two: a batch is forgotten as a whole", countRows(keyTable))
	}

	if !hasKey("B", "key-0") || !hasKey("B", "key-1") {
		t.Errorf("keys of B are gone, want them kept")
	}

	retention.now += idempotencyKeyLifetime + 1
	writeBatchWithKeys("B", 0) // a batch without keys also triggers expiry
	if got := countRows(keyTable); got != 0 {
		t.Errorf("a day later: number of keys = %d, want 0", got)
	}

	if got := countRows(queueTable); got != 2 {
		t.Errorf("a day later: number of queue rows = %d, want 2", got)
	}
}
