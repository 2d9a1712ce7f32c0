package records_test

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/ledger"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/trust"
)

// The power fails before each write of two rewrites, during which new records arrive.
func TestCrashDuringRewrite(t *testing.T) {
	type crash struct {
		disk   vfs.FS
		synced int64
	}
	var mu sync.Mutex
	var crashes []crash
	var synced atomic.Int64
	disk, log, id := vfs.NewCrashableMem(), slog.New(slog.DiscardHandler), ledger.Shelf{Kind: ledger.Verdicts, Day: 20000}
	s := local.Open(cryptfs.Database{Disk: errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if n := synced.Load(); n > 0 && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, crash{disk.CrashClone(vfs.CrashCloneCfg{}), n})
		}
		return nil
	}))}, "records", log)
	add := func(bool) (ledger.Marks, error) {
		defer synced.Add(1)
		_, err := s.Write(map[ledger.Shelf][]wire.Use{id: {{Time: id.Day.First() + trust.Time(synced.Load())}}})
		return nil, errors.Join(err, s.Sync())
	}
	edit := local.Edit{Sender: func(*ledger.Row) string { return "sender" }, Before: add}
	_, err := add(false)
	if err := errors.Join(err, s.Rewrite(t.Context(), id, edit), s.Rewrite(t.Context(), id, edit), s.Close(false)); err != nil || len(crashes) < 20 {
		t.Fatalf("%d crashes, %v", len(crashes), err)
	}
	for i, c := range crashes {
		again, rows := local.Open(cryptfs.Database{Disk: c.disk}, "records", log), int64(0)
		for _, damage := range again.Rows(id, ledger.Key{}, ledger.EndKey) {
			rows, err = rows+1, errors.Join(err, damage)
		}
		held := again.Mark(ledger.Stream{Shelf: id, Run: s.Run()}).Held
		if err := errors.Join(err, again.Close(true)); err != nil || rows < c.synced || uint64(rows) != held {
			t.Fatalf("crash %d: %d rows, %d in the ledger, %v, want at least %d", i, rows, held, err, c.synced)
		}
	}
}
