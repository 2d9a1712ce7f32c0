package records

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Written and acknowledged records survive a power loss.
func TestCrash(t *testing.T) {
	bubble(t, func(t *testing.T) {
		fs := vfs.NewCrashableMem()
		d := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		d.run(&provinces{})
		d.RecordVerdict(judged(sh, one, verdict.Valid), "")
		later(2 * flushInterval)
		kept, err := d.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 9, trust.TimeOf(time.Now()))})
		if kept != 1 || err != nil {
			t.Fatalf("Take = %d, %v", kept, err)
		}

		crashed := fs.CrashClone(vfs.CrashCloneCfg{})
		again := open(t, sh, func(cfg *Config) { cfg.FS = crashed })
		if got := again.ask(sh, one, 10); len(got) != 2 {
			t.Errorf("%d records after a loss of power, want 2", len(got))
		}
	})
}

// A disk that fails costs records, which are counted, and nothing else. Not in a bubble: Pebble
// leaves goroutines behind when it gives up.
func TestFailingDisk(t *testing.T) {
	var failing atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return errorfs.ErrInjected
		}

		return nil
	}))

	d := open(t, sh, func(cfg *Config) { cfg.FS = fs })
	failing.Store(true)
	for range 3 {
		d.RecordVerdict(judged(sh, one, verdict.Valid), "")
		d.flush(false)
	}

	if got := d.counted("hutong_use_records_lost_total", lostDiskError); got != 3 {
		t.Errorf("%v records are lost for the disk, want 3", got)
	}

	if kept, err := d.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 1, trust.TimeOf(time.Now()))}); err == nil {
		t.Errorf("Take on a disk that fails = %d, nil: it would count as kept", kept)
	}

	if _, err := d.Held(t.Context(), about(sh, one, 1)); err == nil {
		t.Error("Held of a broken store = no error")
	}
}

// A smallDisk reports a configurable amount of free space.
type smallDisk struct {
	vfs.FS
	free *uint64
}

func (d smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: *d.free}, nil
}

// On a nearly full disk the store is not opened, written or deleted.
func TestFullDisk(t *testing.T) {
	bubble(t, func(t *testing.T) {
		free := uint64(minFree)
		fs := smallDisk{vfs.NewMem(), &free}
		now := trust.TimeOf(time.Now())
		d := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		if kept, err := d.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 1, now)}); kept != 1 || err != nil {
			t.Fatalf("Take = %d, %v, want 1", kept, err)
		}

		free--
		if kept, err := d.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 2, now)}); err == nil {
			t.Errorf("Take on a full disk = %d, nil: it would count as kept", kept)
		}

		if got := d.ask(sh, one, 10); len(got) != 1 {
			t.Errorf("%d records are shown on a full disk, want 1", len(got))
		}

		d.close()
		full := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		if kept, err := full.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 3, now)}); err == nil {
			t.Errorf("Take of a store that was not opened = %d, nil", kept)
		}

		full.close()
		free++
		again := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		if got := again.ask(sh, one, 10); len(got) != 1 {
			t.Errorf("%d records once there is room again, want 1", len(got))
		}

		if a := again.find(one); !a.names(sh, now, "") {
			t.Errorf("gaps = %v, want the run without a store", a.Gaps)
		}
	})
}

func TestRoomyDiskIsExaminedOnceASecond(t *testing.T) {
	bubble(t, func(t *testing.T) {
		free := uint64(2 * minFree)
		d := open(t, sh, func(cfg *Config) { cfg.FS = smallDisk{vfs.NewMem(), &free} })
		uses := []wire.UsageRecord{told(zj, one, 1, trust.TimeOf(time.Now()))}
		free = 0
		if _, err := d.StoreQueryRecords(uses); err != nil {
			t.Errorf("Asked within the second = %v, want no new examination", err)
		}

		later(time.Second)
		if _, err := d.StoreQueryRecords(uses); !errors.Is(err, local.ErrNoSpace) {
			t.Errorf("Asked a second later = %v, want %v", err, local.ErrNoSpace)
		}
	})
}

// The write queue is bounded.
func TestMoreThanTheDiskTakes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		v := judged(sh, one, verdict.Valid)
		for range maxPendingRecords + 5 {
			d.RecordVerdict(v, "")
		}

		if got := len(d.pendingRecords); got != maxPendingRecords {
			t.Errorf("%d records wait, want %d", got, maxPendingRecords)
		}

		d.pendingRecords = d.pendingRecords[:1] // writing them all takes its time
		d.flush(false)
		if got := d.counted("hutong_use_records_lost_total", lostQueueFull); got != 5 {
			t.Errorf("%v records are lost for the queue, want 5", got)
		}

		if a := d.find(two); !a.names(sh, v.EvaluatedAt, gapNotWritten) {
			t.Errorf("gaps = %v, want the lost records' second", a.Gaps)
		}
	})
}

// A corrupt store is moved aside, and one with a system error is left alone. The node starts in
// both cases.
func TestCorruptStore(t *testing.T) {
	bubble(t, func(t *testing.T) {
		fs := vfs.NewMem()
		d := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		firstBatch := []wire.UsageRecord{told(zj, one, 1, trust.TimeOf(time.Now()))}
		if _, err := d.Receive(t.Context(), firstBatch); err != nil {
			t.Fatal(err)
		}

		locked := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		kept, err := locked.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 2, trust.TimeOf(time.Now()))})
		if err == nil {
			t.Errorf("Take of a store that another one holds = %d, nil, want an error", kept)
		}

		d.close()
		names, err := fs.List("records")
		if err != nil {
			t.Fatal(err)
		}

		for _, name := range names {
			if strings.HasPrefix(name, "MANIFEST") {
				if err := fs.Remove(fs.PathJoin("records", name)); err != nil {
					t.Fatal(err)
				}
			}
		}

		recreated := open(t, sh, func(cfg *Config) { cfg.FS = fs })
		kept, err = recreated.Receive(t.Context(), []wire.UsageRecord{told(zj, one, 3, trust.TimeOf(time.Now()))})
		if kept != 1 || err != nil {
			t.Errorf("Take of a recreated store = %d, %v\n%s", kept, err, recreated.log)
		}

		if _, err := fs.Stat("records.damaged"); err != nil {
			t.Errorf("the corrupt store is not aside: %v", err)
		}

		// It expires with its newest record.
		now := trust.TimeOf(time.Now())
		for _, c := range []struct {
			at    trust.Time
			there bool
		}{{now.Add(recreated.cfg.VerdictRetention) - 1, true}, {now.Add(recreated.cfg.VerdictRetention), false}} {
			if err := recreated.store.ExpireCorruptCopy(c.at.Add(-recreated.cfg.VerdictRetention)); err != nil {
				t.Fatal(err)
			}

			if _, err := fs.Stat("records.damaged"); (err == nil) != c.there {
				t.Errorf("the corrupt store after %v: %v, want it there: %t", c.at.Sub(now), err, c.there)
			}
		}
	})
}

// Old records expire automatically.
func TestRetention(t *testing.T) {
	bubble(t, func(t *testing.T) {
		later(200 * 24 * time.Hour)
		d := open(t, sh, asIs)
		now := trust.TimeOf(time.Now())
		old := told(zj, one, 1, d.Since())
		recent := told(zj, one, 2, now)
		if _, err := d.Receive(t.Context(), []wire.UsageRecord{old, recent}); err != nil {
			t.Fatal(err)
		}

		later(time.Minute)
		if got := d.ask(sh, one, 10); len(got) != 1 || got[0].ID[0] != 2 {
			t.Errorf("records %v, want the recent one alone: the other is past its time", got)
		}

		d.cfg.Clock = func() time.Time { return time.Now().Add(24 * time.Hour) }
		d.cleanup()
		if usage := d.store.Stats(); len(usage) != 1 || len(d.find(one).Gaps) != 0 {
			t.Errorf("usage %v, gaps %v, want one day and no gap", usage, d.find(one).Gaps)
		}

		d.cfg.VerdictRetention *= 2
		if !d.find(one).names(zj, old.Time, gapLost) {
			t.Error("with a longer retention, no gap names the expired record")
		}

		if got := d.counted("hutong_use_records_lost_total", lostTooOld); got != 0 {
			t.Errorf("%v records count as lost, want none: they had reached their age at home", got)
		}
	})
}

// A province that floods the store loses only its own records, oldest first.
func TestFlood(t *testing.T) {
	bubble(t, func(t *testing.T) {
		later(200 * 24 * time.Hour)
		d := open(t, sh, asIs)
		now := trust.TimeOf(time.Now())
		if _, err := d.Receive(t.Context(), []wire.UsageRecord{told(gd, one, 1, now-100*aDay)}); err != nil {
			t.Fatal(err)
		}

		for day := range trust.Time(10) {
			flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
			for i := range flood {
				flood[i] = told(
					zj,
					trust.Subject{byte(i), byte(i >> 8), byte(day), byte(i * 7), byte(i * 13), 1},
					byte(i),
					now-day*aDay,
				)
			}

			if _, err := d.Receive(t.Context(), flood); err != nil {
				t.Fatal(err)
			}
		}

		bytes := func() int64 {
			d.cleanup()
			d.flush(true)
			return d.State().Bytes
		}

		d.cfg.MaxBytes = bytes() * 11 / 20
		if after := bytes(); after > d.cfg.MaxBytes || after == 0 {
			t.Errorf("%d bytes are left, want some and at most %d", after, d.cfg.MaxBytes)
		}

		if room := d.State().CapacityDays; room < 3 || room > 6 {
			t.Errorf("CapacityDays = %d, want about half of ten", room)
		}

		if got := d.ask(sh, one, 10); len(got) != 1 {
			t.Errorf("%d records of another province are left, want its one", len(got))
		}

		a := d.find(one)
		if !a.names(zj, now-9*aDay, gapEvicted) || a.names(gd, now-9*aDay, "") || a.names(zj, now, "") {
			t.Errorf("gaps = %v, want the flood's oldest days", a.Gaps)
		}

		if d.counted("hutong_use_records_lost_total", lostOverSizeLimit) == 0 {
			t.Error("no record counts as lost")
		}
	})
}

// A province's bulk verifications do not stop its queries, which have a quota of their own.
func TestQueriesHaveTheirOwnQuota(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, func(cfg *Config) { cfg.MaxBytes = 1 << 20 })
		now := trust.TimeOf(time.Now())
		use := told(zj, one, 1, now)
		flood := slices.Repeat([]wire.UsageRecord{use}, int(d.cfg.MaxBytes/provinceQuotaDivisor/estimateSize(&use))+1)
		if _, err := d.Receive(t.Context(), flood); err != nil {
			t.Fatal(err)
		}

		if _, err := d.Receive(t.Context(), flood); !errors.Is(err, wire.ErrBusy) {
			t.Fatalf("Receive beyond the quota = %v, want %v", err, wire.ErrBusy)
		}

		if kept, err := d.StoreQueryRecords(flood); kept != len(flood) || err != nil {
			t.Errorf("Asked after a flood of verdicts = %d, %v, want %d", kept, err, len(flood))
		}

		if _, err := d.StoreQueryRecords(flood); !errors.Is(err, wire.ErrBusy) {
			t.Errorf("Asked beyond the quota = %v, want %v", err, wire.ErrBusy)
		}

		if err := d.Cleanup(t.Context()); err != nil {
			t.Fatal(err)
		}

		if _, err := d.StoreQueryRecords(flood); err != nil {
			t.Errorf("Asked after a cleanup = %v", err)
		}
	})
}

// A province that exceeds its quota waits for the next cleanup and delays no other.
func TestFloodBetweenCleanups(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, func(cfg *Config) { cfg.MaxBytes = 1 << 20 })
		now := trust.TimeOf(time.Now())
		flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
		for i := range flood {
			flood[i] = told(zj, trust.Subject{byte(i), byte(i >> 8)}, byte(i), now)
		}

		var err error
		var taken int64
		for err == nil && taken <= d.cfg.MaxBytes {
			if _, err = d.Receive(t.Context(), flood); err == nil {
				taken += int64(len(flood)) * estimateSize(&flood[0])
			}
		}

		if !errors.Is(err, wire.ErrBusy) || taken == 0 {
			t.Errorf("Take after %d bytes of a flood = %v, want %v", taken, err, wire.ErrBusy)
		}

		if kept, err := d.Receive(t.Context(), []wire.UsageRecord{told(gd, one, 1, now)}); kept != 1 || err != nil {
			t.Errorf("Take of another province's record = %d, %v, want 1", kept, err)
		}

		if err := d.Cleanup(t.Context()); err != nil {
			t.Fatal(err)
		}

		if kept, err := d.Receive(t.Context(), flood); kept != len(flood) || err != nil {
			t.Errorf("Take after the tidying = %d, %v, want %d", kept, err, len(flood))
		}
	})
}

// Records with an invented authority hide no others in silence. A query stops when it is canceled.
func TestInventedAuthority(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		later(time.Minute)
		now := trust.TimeOf(time.Now())
		flood := make([]wire.UsageRecord, row.MaxScannedRows)
		for i := range flood {
			flood[i] = told(zj, one, 0, now)
			binary.BigEndian.PutUint32(flood[i].ID[:], uint32(i))
			flood[i].Authority = welfare
		}

		for _, uses := range [][]wire.UsageRecord{flood, {told(zj, one, 1, now-1), told(gd, one, 2, now-1)}} {
			if _, err := d.Receive(t.Context(), uses); err != nil {
				t.Fatal(err)
			}
		}

		q := about(sh, one, 10)
		q.Authority = police
		if a, err := d.Find(t.Context(), q); err != nil || !a.names(gd, now-1, gapUnavailable) {
			t.Errorf("Find = %v, %v, want a gap", a, err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := d.Held(ctx, q); !errors.Is(err, context.Canceled) {
			t.Errorf("Held for nobody = %v, want %v", err, context.Canceled)
		}
	})
}

// Remove deletes all records.
func TestRemove(t *testing.T) {
	fs := vfs.NewMem()
	for _, dir := range []string{"data/records", "data/records.damaged", "data/state"} {
		if err := fs.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	for range 2 { // the second time there is nothing to remove
		local.RemoveStore(fs, "data/records", discard)
		if left, err := fs.List("data"); err != nil || !slices.Equal(left, []string{"state"}) {
			t.Errorf("Remove leaves %v, %v, want the state alone", left, err)
		}
	}
}

// A province sends records of verdicts until the home has evicted some, to erase the record of its
// query.
func TestFloodErasesNoQuery(t *testing.T) {
	bubble(t, func(t *testing.T) {
		later(200 * 24 * time.Hour)
		d := open(t, sh, func(cfg *Config) { cfg.MaxBytes = 256 << 10 })
		now := trust.TimeOf(time.Now())
		if kept, err := d.StoreQueryRecords([]wire.UsageRecord{told(zj, one, 1, now-aDay)}); kept != 1 || err != nil {
			t.Fatal(kept, err)
		}

		for round := 0; d.counted("hutong_use_records_lost_total", lostOverSizeLimit) == 0; round++ {
			flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
			for i := range flood {
				flood[i] = told(zj, two, 0, now)
				_, _ = rand.Read(flood[i].Subject[:])
			}

			_, err := d.Receive(t.Context(), flood)
			if err := errors.Join(err, d.Cleanup(t.Context())); err != nil || round > 100 {
				t.Fatalf("round %d of the flood: %v", round, err)
			}
		}

		if len(d.ask(sh, one, 10)) == 0 {
			t.Error("the record of yesterday's query is gone")
		}
	})
}
