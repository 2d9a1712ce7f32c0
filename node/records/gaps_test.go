package records

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestSenderKeepsLessThanTheHome checks that a record which expires before it can be delivered
// leaves a gap in its home province.
func TestSenderKeepsLessThanTheHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, shanghai, defaultConfig)
		abroad := openManager(t, zhejiang, func(c *Config) { c.VerdictRetention = 5 * time.Minute })
		network := newBrokenNetwork(home)
		recordedAt := currentTime()
		abroad.startWithDeliverer(network)
		abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		advanceClock(3 * cleanupInterval)
		network.repair()
		advanceClock(time.Minute)
		seconds, lost := abroad.Backlog()
		if seconds != 0 {
			t.Errorf("Backlog(): seconds = %v, want 0", seconds)
		}

		if lost != 1 {
			t.Errorf("Backlog(): lost = %v, want 1", lost)
		}

		assertGap(t, home.mustFind(subjectA), zhejiang, recordedAt, gapNotDelivered)
	})
}

// While the clock is a year ahead and in doubt, the node neither expires records nor accepts new
// ones.
func TestDoubtedClockDeletesNothing(t *testing.T) {
	m := openManager(t, shanghai, defaultConfig)
	m.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()))
	m.cfg.Clock = func() time.Time { return time.Now().AddDate(1, 0, 0) }
	m.cfg.ClockInDoubt = func() bool { return true }
	m.mustCleanUp()
	_, err := m.Receive(t.Context(), []wire.UsageRecord{newRecordFrom(zhejiang, subjectA, recordID(2), currentTime())})
	if !errors.Is(err, wire.ErrBusy) {
		t.Errorf("Receive = %v, want %v", err, wire.ErrBusy)
	}

	m.cfg.Clock = time.Now
	assertCountWithoutGaps(t, m.mustFind(subjectA), 1)
}

// TestDiskIsSetBack checks that a node which restarts from an old copy of its disk leaves a gap for
// the records that it has lost.
func TestDiskIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		c.stop("c")
		old := c.disks["c"].CrashClone(vfs.CrashCloneCfg{})
		c.start("c")
		advanceClock(time.Minute)
		c.isolate("c")
		advanceClock(time.Minute)
		record := newRecordFrom(zhejiang, subjectA, recordID(1), currentTime())
		trusttest.Must(c.node("c").StoreQueryRecords([]wire.UsageRecord{record}))
		c.kill("c")
		c.disks["c"] = old
		c.reconnect("c")
		c.start("c")
		advanceClock(time.Minute)
		if a := c.node("a").mustFind(subjectA); !a.hasGap(zhejiang, currentTime()-60, gapLost) {
			t.Errorf("gaps = %v, want the query's time", a.Gaps)
		}
	})
}

// A mirror in Shanghai reports that it lost usage records at some time yesterday. A search then
// warns of missing records (a gap) at that time for verifications in Shanghai, but not in Zhejiang.
func TestMirrorNamesOnlyItsOwnGaps(t *testing.T) {
	m := openManager(t, shanghai, defaultConfig)
	recordedAt := currentTime() - oneDay
	m.cfg.Registry = twoProvinceRegistry{}
	gapRecords := m.newGapRecords(shanghai, shanghai, period{recordedAt, recordedAt}, gapLost)
	trusttest.Must(m.ReceiveFromMirror("pudong", gapRecords))
	a := m.mustFind(subjectA)
	assertGap(t, a, shanghai, recordedAt, anyCause)
	assertNoGap(t, a, zhejiang, recordedAt)
}

// A corrupt Pebble block loses the store and leaves a gap. The test uses real time, because a
// failed store is never closed.
func TestCorruptBlock(t *testing.T) {
	fs := vfs.NewCrashableMem()
	now := currentTime()
	m := openManager(t, shanghai, func(c *Config) {
		c.FS = fs
		c.Logger = discardLogger
	})

	m.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(2), now))
	m.close()
	openManager(t, shanghai, func(c *Config) { c.FS = fs }).close() // turns the write-ahead log into a table
	for _, name := range trusttest.Must(fs.List("records")) {
		if strings.HasSuffix(name, ".sst") {
			f := trusttest.Must(fs.OpenReadWrite("records/"+name, vfs.WriteCategoryUnspecified))
			trusttest.Must(f.WriteAt([]byte("rot"), 10))
			f.Close()
		}
	}

	// A search finds the corruption.
	openManager(t, shanghai, func(c *Config) {
		withTwoProvinces(c)
		c.FS = fs
		c.Logger = discardLogger
	}).mustFind(subjectA)

	again := openManager(t, shanghai, func(c *Config) {
		withTwoProvinces(c)
		c.FS = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	})

	a := again.mustFind(subjectA)
	if len(a.Records) != 0 {
		t.Errorf("after a restart: Records = %+v, want none", a.Records)
	}

	if len(a.MissingStores) != 0 {
		t.Errorf("after a restart: MissingStores = %+v, want none", a.MissingStores)
	}

	assertGap(t, a, zhejiang, now, gapLost)
}
