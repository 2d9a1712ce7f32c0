package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A testCluster connects Managers through their real calls.
type testCluster struct {
	t         *testing.T
	province  trust.Province
	configure func(*Config)
	deliverer Deliverer

	mu       sync.Mutex
	members  []string
	running  map[string]*testManager
	disks    map[string]*vfs.MemFS
	isolated map[string]bool
	// onCall, if set, runs before each call, and makes it fail by returning an error.
	onCall func(ctx context.Context, to, kind string) error
}

func startNodesABC(t *testing.T, province trust.Province, to Deliverer, configure func(*Config)) *testCluster {
	c := &testCluster{
		t:         t,
		province:  province,
		deliverer: to,
		configure: configure,
		running:   map[string]*testManager{},
		disks:     map[string]*vfs.MemFS{},
		isolated:  map[string]bool{},
	}
	c.members = []string{"a", "b", "c"}
	for _, id := range c.members {
		c.start(id)
	}

	return c
}

func (c *testCluster) withLock(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *testCluster) node(id string) (manager *testManager) {
	c.withLock(func() { manager = c.running[id] })
	return manager
}

func (c *testCluster) join(id string) {
	c.withLock(func() { c.members = append(c.members, id) })
	c.start(id)
}

func (c *testCluster) start(id string) {
	c.disks[id] = cmp.Or(c.disks[id], vfs.NewCrashableMem())
	manager := openManager(c.t, c.province, func(cfg *Config) {
		cfg.NodeID = id
		cfg.FS = c.disks[id]
		cfg.Members = memberLink{c, id}
		c.configure(cfg)
	})

	c.withLock(func() { c.running[id] = manager })
	manager.startWithDeliverer(c.deliverer)
}

// kill keeps only what the node has synced.
func (c *testCluster) kill(id string) {
	manager := c.node(id)
	c.withLock(func() { delete(c.running, id) })
	c.disks[id] = c.disks[id].CrashClone(vfs.CrashCloneCfg{})
	manager.close()
}

func (c *testCluster) stop(id string) {
	c.node(id).close()
	c.withLock(func() { delete(c.running, id) })
}

func (c *testCluster) killAndWipeDisk(id string) {
	c.kill(id)
	delete(c.disks, id)
}

func (c *testCluster) isolate(id string) { c.withLock(func() { c.isolated[id] = true }) }

func (c *testCluster) reconnect(id string) { c.withLock(func() { c.isolated[id] = false }) }

const keepRecords, loseRecords = false, true

// removeMemberVia removes the member id through the node via.
func (c *testCluster) removeMemberVia(id, via string, acceptLoss bool) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()

	err := c.node(via).HandOver(ctx, id, acceptLoss, func() error {
		c.withLock(func() { c.members = slices.DeleteFunc(c.members, func(m string) bool { return m == id }) })
		return nil
	})
	if err == nil && c.node(id) != nil {
		c.killAndWipeDisk(id)
	}

	return err
}

type memberLink struct {
	*testCluster
	id string
}

func (m memberLink) OtherMembers() (ids []string) {
	m.withLock(func() { ids = slices.DeleteFunc(slices.Clone(m.members), func(id string) bool { return id == m.id }) })
	return ids
}

func (m memberLink) IsRemoved(id string) (gone bool) {
	m.withLock(func() { gone = !slices.Contains(m.members, id) })
	return gone
}

func (m memberLink) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	var manager *testManager
	var onCall func(context.Context, string, string) error
	m.withLock(func() {
		onCall = m.onCall
		if !m.isolated[m.id] && !m.isolated[to] {
			manager = m.running[to]
		}
	})

	if manager == nil {
		return nil, transport.ErrNotReached
	}

	if onCall != nil {
		if err := onCall(ctx, to, kind); err != nil {
			return nil, err
		}
	}

	table := feature.CallTable(
		[]feature.Feature{{Calls: CallHandlers(func() *Manager { return manager.Manager })}},
		func(string) error {
			return nil
		},
	)

	return table.Serve(ctx, m.id, kind, request)
}

func currentTime() trust.Time { return trust.TimeOf(time.Now()) }

// assertCountWithoutGaps checks that an answer has n records and no gap.
func assertCountWithoutGaps(t *testing.T, a FindResult, n int) {
	t.Helper()
	if len(a.Records) != n || len(a.Gaps)+len(a.MissingStores) != 0 {
		t.Errorf("%d records, gaps %v, missing %v, want %d and nothing else",
			len(a.Records), a.Gaps, a.MissingStores, n)
	}
}

// A search merges the records of all members, and shows a duplicate once. If a member is
// unreachable, the result has a gap for its last minute. If the holder of its copies is unreachable
// too, the gap starts at the member's oldest record. A gap is a warning in a search result that the
// usage records from one province and period may be incomplete.
func TestQueryAsksAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		recordedAt := currentTime() - 9*oneDay
		a := c.node("a")
		b := c.node("b")
		a.mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), recordedAt))
		c.node("c").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), recordedAt)) // a duplicate
		b.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		advanceClock(time.Minute)
		assertCountWithoutGaps(t, b.mustFind(subjectA), 2)

		c.isolate("a")
		got := b.mustFind(subjectA)
		if !slices.Equal(got.MissingStores, []string{"a"}) {
			t.Errorf("MissingStores = %v, want %v", got.MissingStores, []string{"a"})
		}

		assertGap(t, got, zhejiang, currentTime(), gapUnavailable)
		assertNoGap(t, got, zhejiang, recordedAt)

		c.isolate("b")
		got = c.node("c").mustFind(subjectA)
		assertGap(t, got, zhejiang, recordedAt, gapUnavailable)
		assertNoGap(t, got, zhejiang, recordedAt-1)

		c.reconnect("a")
		c.reconnect("b")
		assertCountWithoutGaps(t, b.mustFind(subjectA), 2)
	})
}

// A node loses its disk right after it has acknowledged a nine-day-old record and judged a
// credential of Zhejiang, and so does the holder of its copies. Both provinces then report a gap,
// which does not reach much further back than the loss.
// A gap is a warning in a search result that the usage records from one province and
// period may be incomplete.
func TestLostDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := new(switchableRegistry)
		abroad := openManager(t, zhejiang, defaultConfig)
		network := &fakeNetwork{managers: map[trust.Province]*testManager{zhejiang: abroad}}
		c := startNodesABC(t, shanghai, network, func(c *Config) {
			c.Registry = lists
		})

		lists.admitProvinces() // only now, or the empty cluster would count as restored
		advanceClock(time.Hour)
		now := currentTime()
		c.node("a").mustReceive(newRecordFrom(zhejiang, subjectA, recordID(1), now-9*oneDay))
		c.node("a").RecordVerdict(newVerdictOnLicenceOf(zhejiang, subjectB, verdict.Valid), noRequester)
		c.killAndWipeDisk("a")
		c.killAndWipeDisk("b")
		c.start("a")
		c.start("b")
		for range 2 { // at once, and when the gap is written
			got := c.node("a").mustFind(subjectA)
			if len(got.MissingStores) != 0 {
				t.Errorf("MissingStores = %+v, want none", got.MissingStores)
			}

			assertGap(t, got, zhejiang, now-9*oneDay, gapLost)
			assertNoGap(t, got, zhejiang, now-10*oneDay)

			advanceClock(time.Minute)
		}

		got := trusttest.Must(abroad.Find(t.Context(), newUsageQuery(zhejiang, subjectB, 9)))
		assertGap(t, got, shanghai, now, gapLost)
		assertNoGap(t, got, shanghai, now-600)
	})
}

// A switchableRegistry has no lists until admitProvinces is called, like that of a new cluster.
type switchableRegistry struct{ hasLists atomic.Bool }

func (f *switchableRegistry) admitProvinces() { f.hasLists.Store(true) }

func (f *switchableRegistry) View() *registry.View {
	if f.hasLists.Load() {
		return twoProvinceRegistry{}.View()
	}

	return emptyRegistry{}.View()
}

func assertHoldsRecordsRefusal(t *testing.T, err error, remedy string) {
	t.Helper()
	r, ok := errors.AsType[*trust.Refusal](err)
	if !ok || r.Code != trust.HoldsRecords {
		t.Fatalf("removal: error = %v, want %s", err, trust.HoldsRecords)
	}

	if !strings.Contains(err.Error(), remedy) {
		t.Errorf("removal: error = %q, want %q in it", err, remedy)
	}
}

// A member whose usage records have no copies is removed only if the operator accepts their loss.
// No member takes any copies in this scenario. Node b can leave once it has delivered its record to
// Zhejiang. Node c has a record of its own province, and after its forced removal searches report
// that period as lost. The stopped node d must be forced too. removeMemberVia takes the member to
// remove, and then the node that handles the request.
func TestRemovalSaysWhatItLoses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := new(switchableRegistry)
		abroad := openManager(t, zhejiang, defaultConfig)
		network := newBrokenNetwork(abroad)
		c := startNodesABC(t, shanghai, network, func(c *Config) { c.Registry = lists })
		lists.admitProvinces() // only now, or the empty cluster would count as restored
		c.withLock(func() { c.onCall = refuseCallsForCopies })
		c.join("d")
		advanceClock(time.Minute)

		c.node("b").RecordVerdict(newVerdictOnLicenceOf(zhejiang, subjectB, verdict.Valid), noRequester)
		assertHoldsRecordsRefusal(t, c.removeMemberVia("b", "a", keepRecords), "try again later")
		network.repair()
		trusttest.Must(0, c.removeMemberVia("b", "a", keepRecords))
		advanceClock(time.Minute)
		assertCountWithoutGaps(t, c.node("a").mustFind(subjectA), 0)

		recordedAt := currentTime()
		c.node("c").RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		for _, via := range []string{"a", "c"} {
			assertHoldsRecordsRefusal(t, c.removeMemberVia("c", via, keepRecords), "try again later")
			if c.node("c").IsLeaving() {
				t.Error("the node refuses verdicts although it stays")
			}
		}

		advanceClock(time.Hour)
		trusttest.Must(0, c.removeMemberVia("c", "c", loseRecords))
		advanceClock(time.Minute)
		got := c.node("d").mustFind(subjectA)
		if len(got.MissingStores) != 0 {
			t.Errorf("MissingStores = %+v, want none", got.MissingStores)
		}

		assertGap(t, got, shanghai, recordedAt, gapLost)
		assertNoGap(t, got, shanghai, currentTime())

		assertCountWithoutGaps(t, trusttest.Must(abroad.Find(t.Context(), newUsageQuery(zhejiang, subjectB, 9))), 1)

		c.stop("d")
		assertHoldsRecordsRefusal(t, c.removeMemberVia("d", "a", keepRecords), "start that node")
		trusttest.Must(0, c.removeMemberVia("d", "a", loseRecords))
	})
}

// Before node c is removed, HandOver tells it to stop accepting usage records. The removal fails,
// and c is cut off before it can be told to resume. It must refuse records until leaveTimeout has
// passed, because the other members assume that it does. After that it accepts them, and a search
// at node a warns that records may be unavailable.
func TestCutOffAfterTheHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		refusal := errors.New("no quorum")
		err := c.node("a").HandOver(t.Context(), "c", keepRecords, func() error {
			c.isolate("c")
			return refusal
		})

		storeQueryRecord := func() error {
			_, err := c.node("c").StoreQueryRecords([]wire.UsageRecord{
				newRecordFrom(zhejiang, subjectA, recordID(1), currentTime()),
			})
			return err
		}
		if !errors.Is(err, refusal) {
			t.Errorf("after a failed HandOver: error = %v, want %v", err, refusal)
		}

		if !c.node("c").IsLeaving() {
			t.Error("after a failed HandOver: IsLeaving() = false, want true")
		}

		if got := storeQueryRecord(); !errors.Is(got, wire.ErrBusy) {
			t.Errorf("after a failed HandOver: storeQueryRecord() = %v, want %v", got, wire.ErrBusy)
		}

		advanceClock(leaveTimeout)
		if err := storeQueryRecord(); err != nil {
			t.Errorf("StoreQueryRecords() after the handover expired = %v, want nil", err)
		}

		assertGap(t, c.node("a").mustFind(subjectA), zhejiang, currentTime(), gapUnavailable)
	})
}

// A backup has the query records of the running members a and b, and names the stopped member c. It
// has no verdict records, so those become a gap. Restoring it twice duplicates nothing. A gap is a
// warning in a search result that the usage records from one province and period may be incomplete.
func TestBackupHasTheQueriesOfAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, defaultConfig)
		many := make([]wire.UsageRecord, wire.MaxUsageRecords+1)
		for i := range many {
			many[i] = newRecordFrom(zhejiang, subjectB, recordID(0), currentTime()-trust.Time(i))
		}

		trusttest.Must(c.node("b").StoreQueryRecords(many))
		for i, id := range c.members {
			record := newRecordFrom(zhejiang, subjectA, byte(i), currentTime())
			trusttest.Must(c.node(id).StoreQueryRecords([]wire.UsageRecord{record}))
			c.node(id).mustReceive(newRecordFrom(guangdong, subjectA, recordID(9), currentTime()))
		}

		c.stop("c")
		var file bytes.Buffer
		part := c.node("a").Backup(t.Context())
		if err := part.Write(&file); err != nil || part.MissingNodeIDs != "c" {
			t.Fatalf("the backup is missing %q, %v, want c", part.MissingNodeIDs, err)
		}

		cfg := Config{Dir: "records", LocalProvince: shanghai, Logger: discardLogger, FS: vfs.NewMem()}
		for range 2 {
			trusttest.Must(0, Restore(cfg, bytes.NewReader(file.Bytes())))
		}

		restored := openManager(t, shanghai, func(c *Config) {
			withTwoProvinces(c)
			c.FS = cfg.FS
		})

		rows := int64(0)
		for _, usage := range restored.store.Stats() {
			rows += usage.Rows
		}

		got := restored.mustFind(subjectA)
		if len(got.Records) != 2 {
			t.Errorf("len(Records) = %d, want 2", len(got.Records))
		}

		if want := int64(2 + len(many)); rows != want {
			t.Errorf("rows = %v, want %v", rows, want)
		}

		assertGap(t, got, guangdong, currentTime(), gapLost)
	})
}

// A cluster that starts with lists but without records has been restored. It reports its retention
// period of 180 days as a gap. A gap is a warning in a search result that the usage records from
// one province and period may be incomplete.
func TestAllDisksLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodesABC(t, shanghai, noDeliverer, withTwoProvinces)
		advanceClock(time.Minute)
		a := c.node("a").mustFind(subjectA)
		assertGap(t, a, zhejiang, currentTime()-170*oneDay, gapLost)
		assertNoGap(t, a, zhejiang, currentTime())
	})
}

// TestFloodOfGaps checks that many gap reports from one province are merged, so that they take
// little space. The reports cover ten days, each of which keeps maxExactGaps gaps and one merged
// gap. A gap is a warning in a search result that the usage records from one province and period
// may be incomplete.
func TestFloodOfGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := openManager(t, shanghai, defaultConfig)
		for i := range trust.Time(1000) {
			at := currentTime() - 1 - i%10*oneDay - 10*i
			manager.mustReceive(encodeGap(zhejiang, shanghai, period{at, at}, fmt.Sprint("cause-", int(i))))
		}

		stored := trusttest.Must(manager.findLocal(t.Context(), newUsageQuery(shanghai, subjectA, 1))).Gaps
		a := manager.mustFind(subjectA)
		if len(stored) != 10*(maxExactGaps+1) {
			t.Errorf("len(stored) = %v, want %v", len(stored), 10*(maxExactGaps+1))
		}

		if len(a.Gaps) != 1 {
			t.Fatalf("len(Gaps) = %d, want 1", len(a.Gaps))
		}

		if a.Gaps[0].Province != zhejiang {
			t.Errorf("Gaps[0].Province = %v, want %v", a.Gaps[0].Province, zhejiang)
		}
	})
}

// Undelivered records beyond the size limit are dropped, and their home province gets a gap
// instead. A gap is a warning in a search result that the usage records from one province and
// period may be incomplete.
func TestOutgoingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home := openManager(t, shanghai, defaultConfig)
		abroad := openManager(t, zhejiang, func(c *Config) { c.MaxBytes = 4 << 10 })
		network := newBrokenNetwork(home)
		recordedAt := currentTime()
		abroad.startWithDeliverer(network)
		for range 500 {
			abroad.RecordVerdict(newVerdictOnLicenceOf(shanghai, subjectA, verdict.Valid), noRequester)
		}

		advanceClock(3 * cleanupInterval)
		network.repair()
		advanceClock(time.Minute)
		a := home.mustFind(subjectA)
		if len(a.Records) != 0 {
			t.Errorf("Records = %+v, want none", a.Records)
		}

		assertGap(t, a, zhejiang, recordedAt, gapNotDelivered)
	})
}
