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
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Written and acknowledged records survive a power loss.
func TestRecordsSurviveAPowerLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewCrashableMem()
		m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		m.startWithDeliverer(&fakeNetwork{})
		m.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		advanceClock(2 * flushInterval)
		kept, err := m.Receive(t.Context(), []wire.UsageRecord{
			newRecordFrom(zhejiang, subjectA, recordID(9), currentTime()),
		})
		if kept != 1 || err != nil {
			t.Fatalf("Receive = %d, %v", kept, err)
		}

		crashed := fs.CrashClone(vfs.CrashCloneCfg{})
		again := openManager(t, shanghai, func(cfg *Config) { cfg.FS = crashed })
		if got := again.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 2 {
			t.Errorf("%d records after a loss of power, want 2", len(got))
		}
	})
}

// A failing disk loses records, which are counted, and has no other effect. The test uses real
// time, because Pebble leaves goroutines behind when it gives up.
func TestFailingDisk(t *testing.T) {
	var failing atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return errorfs.ErrInjected
		}

		return nil
	}))

	m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
	failing.Store(true)
	for range 3 {
		m.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		m.flush(flushUnlessIdle)
	}

	if got := m.metricValue("hutong_use_records_lost_total", lostDiskError); got != 3 {
		t.Errorf("%v records are lost for the disk, want 3", got)
	}

	batch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(1), currentTime())}
	if kept, err := m.Receive(t.Context(), batch); err == nil {
		t.Errorf("Receive on a disk that fails = %d, nil: it would count as kept", kept)
	}

	if _, err := m.findLocalRecords(t.Context(), newUsageQuery(shanghai, subjectA, 1)); err == nil {
		t.Error("findLocalRecords of a broken store = no error")
	}
}

// A smallDisk reports a configurable amount of free space.
type smallDisk struct {
	vfs.FS
	free *uint64
}

func (m smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: *m.free}, nil
}

// On a nearly full disk the store is not opened, written or deleted.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := uint64(minFree)
		fs := smallDisk{vfs.NewMem(), &free}
		now := trust.TimeOf(time.Now())
		m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		batch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(1), now)}
		if kept, err := m.Receive(t.Context(), batch); kept != 1 || err != nil {
			t.Fatalf("Receive = %d, %v, want 1", kept, err)
		}

		free--
		secondBatch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(2), now)}
		if kept, err := m.Receive(t.Context(), secondBatch); err == nil {
			t.Errorf("Receive on a full disk = %d, nil: it would count as kept", kept)
		}

		if got := m.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 1 {
			t.Errorf("%d records are shown on a full disk, want 1", len(got))
		}

		m.close()
		full := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		laterBatch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(3), now)}
		if kept, err := full.Receive(t.Context(), laterBatch); err == nil {
			t.Errorf("Receive of a store that was not opened = %d, nil", kept)
		}

		full.close()
		free++
		again := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		if got := again.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 1 {
			t.Errorf("%d records once there is room again, want 1", len(got))
		}

		if a := again.mustFind(subjectA); !a.hasGap(shanghai, now, anyCause) {
			t.Errorf("gaps = %v, want the run without a store", a.Gaps)
		}
	})
}

// While the disk has plenty of room, its free space is cached for a second. A disk that suddenly
// fills up is therefore noticed only a second later.
func TestRoomyDiskIsExaminedOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := uint64(2 * minFree)
		m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = smallDisk{FS: vfs.NewMem(), free: &free} })
		uses := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(1), currentTime())}
		free = 0
		if _, err := m.StoreQueryRecords(uses); err != nil {
			t.Errorf("StoreQueryRecords within the second = %v, want no new examination", err)
		}

		advanceClock(time.Second)
		if _, err := m.StoreQueryRecords(uses); !errors.Is(err, local.ErrNoSpace) {
			t.Errorf("StoreQueryRecords a second later = %v, want %v", err, local.ErrNoSpace)
		}
	})
}

// Five more verdicts are recorded than the write queue can take. They are counted as lost, and a
// search, even for a different credential, reports that second as incomplete (a gap).
func TestFullWriteQueueDropsRecordsAndLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, defaultConfig)
		v := newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid)
		for range maxPendingRecords + 5 {
			m.RecordVerdict(v, noRequester)
		}

		if got := len(m.pendingRecords); got != maxPendingRecords {
			t.Errorf("%d records wait, want %d", got, maxPendingRecords)
		}

		m.pendingRecords = m.pendingRecords[:1] // writing them all takes its time
		m.flush(flushUnlessIdle)
		if got := m.metricValue("hutong_use_records_lost_total", lostQueueFull); got != 5 {
			t.Errorf("%v records are lost for the queue, want 5", got)
		}

		if a := m.mustFind(subjectB); !a.hasGap(shanghai, v.EvaluatedAt, gapNotWritten) {
			t.Errorf("gaps = %v, want the lost records' second", a.Gaps)
		}
	})
}

// A corrupt store is moved aside, and one with a system error is left alone. The node starts in
// both cases.
func TestCorruptStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		firstBatch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(1), currentTime())}
		if _, err := m.Receive(t.Context(), firstBatch); err != nil {
			t.Fatal(err)
		}

		locked := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		kept, err := locked.Receive(t.Context(), []wire.UsageRecord{
			newRecordFrom(zhejiang, subjectA, recordID(2), currentTime()),
		})
		if err == nil {
			t.Errorf("Receive of a store that another one holds = %d, nil, want an error", kept)
		}

		m.close()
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

		recreated := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
		kept, err = recreated.Receive(t.Context(), []wire.UsageRecord{
			newRecordFrom(zhejiang, subjectA, recordID(3), currentTime()),
		})
		if kept != 1 || err != nil {
			t.Errorf("Receive of a recreated store = %d, %v\n%s", kept, err, recreated.log)
		}

		if _, err := fs.Stat("records.damaged"); err != nil {
			t.Errorf("the corrupt store is not aside: %v", err)
		}

		// It expires with its newest record.
		now := trust.TimeOf(time.Now())
		for _, c := range []struct {
			at         trust.Time
			wantExists bool
		}{
			{at: now.Add(recreated.cfg.VerdictRetention) - 1, wantExists: true},
			{at: now.Add(recreated.cfg.VerdictRetention), wantExists: false},
		} {
			if err := recreated.store.ExpireCorruptCopy(c.at.Add(-recreated.cfg.VerdictRetention)); err != nil {
				t.Fatal(err)
			}

			if _, err := fs.Stat("records.damaged"); (err == nil) != c.wantExists {
				t.Errorf("the corrupt store after %v: %v, want it there: %t", c.at.Sub(now), err, c.wantExists)
			}
		}
	})
}

// If a corrupt store cannot be moved aside, it stays closed, and the next start moves it.
func TestCorruptStoreThatCannotBeMoved(t *testing.T) {
	fs := vfs.NewMem()
	openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs }).close()
	marker := trusttest.Must(fs.Create("records/DAMAGED", vfs.WriteCategoryUnspecified))
	trusttest.Must(0, marker.Close())

	immovable := errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRename && op.Path == "records" {
			return errorfs.ErrInjected
		}

		return nil
	}))

	failed := openManager(t, shanghai, func(cfg *Config) { cfg.FS = immovable })
	if err := failed.store.Err(); !errors.Is(err, errorfs.ErrInjected) {
		t.Errorf("Err() of a store that was not moved = %v, want %v", err, errorfs.ErrInjected)
	}

	failed.close()
	if err := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs }).store.Err(); err != nil {
		t.Errorf("Err() after the next start = %v", err)
	}
}

// A store whose restored records did not reach the disk is not marked as complete.
func TestRestoreThatCannotSyncLeavesAGap(t *testing.T) {
	fs := vfs.NewMem()
	m := openManager(t, shanghai, func(cfg *Config) { cfg.FS = fs })
	m.close()

	cfg := m.cfg
	cfg.FS = errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
			return errorfs.ErrInjected
		}

		return nil
	}))

	if err := Restore(cfg, strings.NewReader("")); err == nil {
		t.Fatal("Restore() on a disk that cannot sync = nil, want an error")
	}

	if _, err := fs.Stat("records/CLEAN"); err == nil {
		t.Error("the store is marked as complete after a failed restore")
	}
}

// A node that stops during a cleanup evicts nothing, so it must not report a gap.
func TestInterruptedCleanupReportsNoEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, defaultConfig)
		m.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
		m.cfg.MaxBytes = 1

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := m.Cleanup(ctx); !errors.Is(err, context.Canceled) {
			t.Fatalf("Cleanup(canceled) = %v, want %v", err, context.Canceled)
		}

		assertNoGap(t, m.mustFind(subjectA), zhejiang, currentTime())
	})
}

// A record at the start of the retention period expires without a gap. A gap appears only if the
// retention period is then extended. A gap is a warning in a search result that the usage records
// from one province and period may be incomplete.
func TestRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		advanceClock(200 * 24 * time.Hour)
		m := openManager(t, shanghai, defaultConfig)
		now := trust.TimeOf(time.Now())
		old := newRecordFrom(zhejiang, subjectA, recordID(1), m.verdictsSince())
		recent := newRecordFrom(zhejiang, subjectA, recordID(2), now)
		if _, err := m.Receive(t.Context(), []wire.UsageRecord{old, recent}); err != nil {
			t.Fatal(err)
		}

		advanceClock(time.Minute)
		if got := m.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 1 || got[0].ID[0] != 2 {
			t.Errorf("records %v, want the recent one alone: the other is past its time", got)
		}

		m.cfg.Clock = func() time.Time { return time.Now().Add(24 * time.Hour) }
		m.mustCleanUp()
		if usage := m.store.Stats(); len(usage) != 1 || len(m.mustFind(subjectA).Gaps) != 0 {
			t.Errorf("usage %v, gaps %v, want one day and no gap", usage, m.mustFind(subjectA).Gaps)
		}

		m.cfg.VerdictRetention *= 2
		if !m.mustFind(subjectA).hasGap(zhejiang, old.Time, gapLost) {
			t.Error("with a longer retention, no gap names the expired record")
		}

		if got := m.metricValue("hutong_use_records_lost_total", lostTooOld); got != 0 {
			t.Errorf("%v records count as lost, want none: they had reached their age at home", got)
		}
	})
}

// Shanghai has one old usage record from Guangdong, and ten days of a flood from Zhejiang. When the
// size limit is about halved, only Zhejiang's oldest records are deleted, and searches report only
// that province and period as incomplete (a gap).
func TestFloodEvictsOnlyItsOwnRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		advanceClock(200 * 24 * time.Hour)
		m := openManager(t, shanghai, defaultConfig)
		now := trust.TimeOf(time.Now())
		oldBatch := []wire.UsageRecord{newRecordFrom(guangdong, subjectA, recordID(1), now-100*oneDay)}
		if _, err := m.Receive(t.Context(), oldBatch); err != nil {
			t.Fatal(err)
		}

		for day := range trust.Time(10) {
			flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
			for i := range flood {
				flood[i] = newRecordFrom(
					zhejiang,
					trust.Subject{byte(i), byte(i >> 8), byte(day), byte(i * 7), byte(i * 13), 1},
					byte(i),
					now-day*oneDay,
				)
			}

			if _, err := m.Receive(t.Context(), flood); err != nil {
				t.Fatal(err)
			}
		}

		bytesAfterCleanup := func() int64 {
			m.mustCleanUp()
			m.flush(flushAlways)
			return m.State().Bytes
		}

		m.cfg.MaxBytes = bytesAfterCleanup() * 11 / 20 // a little more than half
		if after := bytesAfterCleanup(); after > m.cfg.MaxBytes || after == 0 {
			t.Errorf("%d bytes are left, want some and at most %d", after, m.cfg.MaxBytes)
		}

		if room := m.State().CapacityDays; room < 3 || room > 6 {
			t.Errorf("CapacityDays = %d, want about half of ten", room)
		}

		if got := m.localRecordsUpTo(shanghai, subjectA, 10); len(got) != 1 {
			t.Errorf("%d records of another province are left, want its one", len(got))
		}

		a := m.mustFind(subjectA)
		assertGap(t, a, zhejiang, now-9*oneDay, gapEvicted)
		assertNoGap(t, a, guangdong, now-9*oneDay)
		assertNoGap(t, a, zhejiang, now)

		if m.metricValue("hutong_use_records_lost_total", lostOverSizeLimit) == 0 {
			t.Error("no record counts as lost")
		}
	})
}

// A province's bulk verifications do not stop its queries, which have a quota of their own.
func TestQueriesHaveTheirOwnQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, func(cfg *Config) { cfg.MaxBytes = 1 << 20 })
		now := trust.TimeOf(time.Now())
		use := newRecordFrom(zhejiang, subjectA, recordID(1), now)
		flood := slices.Repeat([]wire.UsageRecord{use}, int(m.cfg.MaxBytes/provinceQuotaDivisor/estimateSize(&use))+1)
		if _, err := m.Receive(t.Context(), flood); err != nil {
			t.Fatal(err)
		}

		if _, err := m.Receive(t.Context(), flood); !errors.Is(err, wire.ErrBusy) {
			t.Fatalf("Receive beyond the quota = %v, want %v", err, wire.ErrBusy)
		}

		if kept, err := m.StoreQueryRecords(flood); kept != len(flood) || err != nil {
			t.Errorf("StoreQueryRecords after a flood of verdicts = %d, %v, want %d", kept, err, len(flood))
		}

		if _, err := m.StoreQueryRecords(flood); !errors.Is(err, wire.ErrBusy) {
			t.Errorf("StoreQueryRecords beyond the quota = %v, want %v", err, wire.ErrBusy)
		}

		if err := m.Cleanup(t.Context()); err != nil {
			t.Fatal(err)
		}

		if _, err := m.StoreQueryRecords(flood); err != nil {
			t.Errorf("StoreQueryRecords after a cleanup = %v", err)
		}
	})
}

// A province that exceeds its quota waits for the next cleanup and delays no other.
func TestFloodBetweenCleanups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, func(cfg *Config) { cfg.MaxBytes = 1 << 20 })
		now := trust.TimeOf(time.Now())
		flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
		for i := range flood {
			flood[i] = newRecordFrom(zhejiang, trust.Subject{byte(i), byte(i >> 8)}, byte(i), now)
		}

		var err error
		var taken int64
		for err == nil && taken <= m.cfg.MaxBytes {
			if _, err = m.Receive(t.Context(), flood); err == nil {
				taken += int64(len(flood)) * estimateSize(&flood[0])
			}
		}

		if !errors.Is(err, wire.ErrBusy) || taken == 0 {
			t.Errorf("Receive after %d bytes of a flood = %v, want %v", taken, err, wire.ErrBusy)
		}

		otherBatch := []wire.UsageRecord{newRecordFrom(guangdong, subjectA, recordID(1), now)}
		if kept, err := m.Receive(t.Context(), otherBatch); kept != 1 || err != nil {
			t.Errorf("Receive of another province's record = %d, %v, want 1", kept, err)
		}

		if err := m.Cleanup(t.Context()); err != nil {
			t.Fatal(err)
		}

		if kept, err := m.Receive(t.Context(), flood); kept != len(flood) || err != nil {
			t.Errorf("Receive after the tidying = %d, %v, want %d", kept, err, len(flood))
		}
	})
}

// Zhejiang sends as many records for a credential as a search may scan, all naming the wrong
// issuer. A search for the real issuer, the police, cannot reach the older genuine records, and
// must report their time as incomplete (a gap). A search also stops when its context is cancelled.
func TestInventedAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openManager(t, shanghai, defaultConfig)
		advanceClock(time.Minute)
		now := trust.TimeOf(time.Now())
		flood := make([]wire.UsageRecord, row.MaxScannedRows)
		for i := range flood {
			flood[i] = newRecordFrom(zhejiang, subjectA, recordID(0), now)
			binary.BigEndian.PutUint32(flood[i].ID[:], uint32(i))
			flood[i].Authority = welfareOffice
		}

		genuine := []wire.UsageRecord{
			newRecordFrom(zhejiang, subjectA, recordID(1), now-1),
			newRecordFrom(guangdong, subjectA, recordID(2), now-1),
		}
		for _, uses := range [][]wire.UsageRecord{flood, genuine} {
			if _, err := m.Receive(t.Context(), uses); err != nil {
				t.Fatal(err)
			}
		}

		q := newUsageQuery(shanghai, subjectA, 10)
		q.Authority = police
		if a, err := m.Find(t.Context(), q); err != nil || !a.hasGap(guangdong, now-1, gapUnavailable) {
			t.Errorf("Find = %v, %v, want a gap", a, err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := m.findLocalRecords(ctx, q); !errors.Is(err, context.Canceled) {
			t.Errorf("findLocalRecords for nobody = %v, want %v", err, context.Canceled)
		}
	})
}

// RemoveStore deletes the store and its corrupt copy, and nothing else.
func TestRemoveStore(t *testing.T) {
	fs := vfs.NewMem()
	for _, dir := range []string{"data/records", "data/records.damaged", "data/state"} {
		if err := fs.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	for range 2 { // the second time there is nothing to remove
		local.RemoveStore(fs, "data/records", discardLogger)
		if left, err := fs.List("data"); err != nil || !slices.Equal(left, []string{"state"}) {
			t.Errorf("RemoveStore leaves %v, %v, want the state alone", left, err)
		}
	}
}

// A province sends records of verdicts until the home has evicted some, to erase the record of its
// query.
func TestFloodErasesNoQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		advanceClock(200 * 24 * time.Hour)
		m := openManager(t, shanghai, func(cfg *Config) { cfg.MaxBytes = 256 << 10 })
		now := trust.TimeOf(time.Now())
		queryBatch := []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(1), now-oneDay)}
		if kept, err := m.StoreQueryRecords(queryBatch); kept != 1 || err != nil {
			t.Fatal(kept, err)
		}

		for round := 0; m.metricValue("hutong_use_records_lost_total", lostOverSizeLimit) == 0; round++ {
			flood := make([]wire.UsageRecord, wire.MaxUsageRecords)
			for i := range flood {
				flood[i] = newRecordFrom(zhejiang, subjectB, recordID(0), now)
				_, _ = rand.Read(flood[i].Subject[:])
			}

			_, err := m.Receive(t.Context(), flood)
			if err := errors.Join(err, m.Cleanup(t.Context())); err != nil || round > 100 {
				t.Fatalf("round %d of the flood: %v", round, err)
			}
		}

		if len(m.localRecordsUpTo(shanghai, subjectA, 10)) == 0 {
			t.Error("the record of yesterday's query is gone")
		}
	})
}
