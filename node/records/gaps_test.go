package records

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestSenderKeepsLessThanTheHome(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := open(t, sh, asIs)
		abroad := open(t, zj, func(c *Config) { c.VerdictRetention = 5 * time.Minute })
		to := &provinces{at: map[trust.Province]*testManager{sh: home}, err: errors.New("out of reach")}
		then := present()
		abroad.run(to)
		abroad.RecordVerdict(judged(sh, one, verdict.Valid), "")
		later(3 * cleanupInterval)
		to.fail(nil)
		later(time.Minute)
		seconds, lost := abroad.Backlog()
		if seconds != 0 || lost != 1 || !home.find(one).names(zj, then, gapNotDelivered) {
			t.Errorf("Backlog() = %d s, %d lost, answer %+v, want 0, 1 and a gap", seconds, lost, home.find(one))
		}
	})
}

func TestDoubtedClockDeletesNothing(t *testing.T) {
	d := open(t, sh, asIs)
	d.receive(told(zj, one, 1, present()))
	d.cfg.Clock = func() time.Time { return time.Now().AddDate(1, 0, 0) }
	d.cfg.ClockInDoubt = func() bool { return true }
	d.cleanup()
	if _, err := d.Receive(
		t.Context(),
		[]wire.UsageRecord{told(zj, one, 2, present())},
	); !errors.Is(
		err,
		wire.ErrBusy,
	) {
		t.Errorf("Receive = %v, want %v", err, wire.ErrBusy)
	}

	d.cfg.Clock = time.Now
	wantAll(t, d.find(one), 1)
}

func TestDiskIsSetBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		c.stop("c")
		old := c.disks["c"].CrashClone(vfs.CrashCloneCfg{})
		c.start("c")
		later(time.Minute)
		c.isolate("c", true)
		later(time.Minute)
		trusttest.Must(c.at("c").StoreQueryRecords([]wire.UsageRecord{told(zj, one, 1, present())}))
		c.kill("c")
		c.disks["c"] = old
		c.isolate("c", false)
		c.start("c")
		later(time.Minute)
		if a := c.at("a").find(one); !a.names(zj, present()-60, gapLost) {
			t.Errorf("gaps = %v, want the query's time", a.Gaps)
		}
	})
}

func TestMirrorNamesOnlyItsOwnGaps(t *testing.T) {
	d := open(t, sh, asIs)
	then := present() - aDay
	d.cfg.Registry = twoProvinces{}
	trusttest.Must(d.ReceiveFromMirror("pudong", d.newGapRecords(sh, sh, period{then, then}, gapLost)))
	if a := d.find(one); !a.names(sh, then, "") || a.names(zj, then, "") {
		t.Errorf("gaps = %v, want one of the mirror's province", a.Gaps)
	}
}

// A corrupt block of Pebble costs the store, and leaves a gap. Not in a bubble: a failed store is
// never closed.
func TestCorruptBlock(t *testing.T) {
	fs := vfs.NewCrashableMem()
	now := present()
	d := open(t, sh, func(c *Config) {
		c.FS = fs
		c.Logger = discard
	})

	d.receive(told(zj, one, 2, now))
	d.close()
	open(t, sh, func(c *Config) { c.FS = fs }).close() // turns the write-ahead log into a table
	for _, name := range trusttest.Must(fs.List("records")) {
		if strings.HasSuffix(name, ".sst") {
			f := trusttest.Must(fs.OpenReadWrite("records/"+name, vfs.WriteCategoryUnspecified))
			trusttest.Must(f.WriteAt([]byte("rot"), 10))
			f.Close()
		}
	}

	open(t, sh, func(c *Config) {
		listed(c)
		c.FS = fs
		c.Logger = discard
	}).find(one)

	again := open(t, sh, func(c *Config) {
		listed(c)
		c.FS = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	})

	if a := again.find(one); len(a.Records) != 0 || len(a.MissingStores) != 0 || !a.names(zj, now, gapLost) {
		t.Errorf("after a restart the answer is %+v, want a gap", a)
	}
}
