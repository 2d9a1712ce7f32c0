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
	t      *testing.T
	own    trust.Province
	change func(*Config)
	to     Deliverer

	mu      sync.Mutex
	members []string
	running map[string]*testManager
	disks   map[string]*vfs.MemFS
	cut     map[string]bool
}

func startCluster(t *testing.T, own trust.Province, to Deliverer, change func(*Config)) *testCluster {
	c := &testCluster{
		t:       t,
		own:     own,
		to:      to,
		change:  change,
		running: map[string]*testManager{},
		disks:   map[string]*vfs.MemFS{},
		cut:     map[string]bool{},
	}
	c.members = []string{"a", "b", "c"}
	for _, id := range c.members {
		c.start(id)
	}

	return c
}

func (c *testCluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *testCluster) at(id string) (d *testManager) {
	c.locked(func() { d = c.running[id] })
	return d
}

func (c *testCluster) join(id string) {
	c.locked(func() { c.members = append(c.members, id) })
	c.start(id)
}

func (c *testCluster) start(id string) {
	c.disks[id] = cmp.Or(c.disks[id], vfs.NewCrashableMem())
	d := open(c.t, c.own, func(cfg *Config) {
		cfg.NodeID = id
		cfg.FS = c.disks[id]
		cfg.Members = member{c, id}
		c.change(cfg)
	})

	c.locked(func() { c.running[id] = d })
	d.run(c.to)
}

// kill keeps only what the node has synced.
func (c *testCluster) kill(id string) {
	d := c.at(id)
	c.locked(func() { delete(c.running, id) })
	c.disks[id] = c.disks[id].CrashClone(vfs.CrashCloneCfg{})
	d.close()
}

func (c *testCluster) stop(id string) {
	c.at(id).close()
	c.locked(func() { delete(c.running, id) })
}

func (c *testCluster) wipe(id string) {
	c.kill(id)
	delete(c.disks, id)
}

func (c *testCluster) isolate(id string, cut bool) { c.locked(func() { c.cut[id] = cut }) }

// remove lets the node by remove a member.
func (c *testCluster) remove(by, id string, lose bool) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()

	err := c.at(by).HandOver(ctx, id, lose, func() error {
		c.locked(func() { c.members = slices.DeleteFunc(c.members, func(m string) bool { return m == id }) })
		return nil
	})
	if err == nil && c.at(id) != nil {
		c.wipe(id)
	}

	return err
}

type member struct {
	*testCluster
	id string
}

func (m member) OtherMembers() (ids []string) {
	m.locked(func() { ids = slices.DeleteFunc(slices.Clone(m.members), func(id string) bool { return id == m.id }) })
	return ids
}

func (m member) IsRemoved(id string) (gone bool) {
	m.locked(func() { gone = !slices.Contains(m.members, id) })
	return gone
}

func (m member) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	var d *testManager
	m.locked(func() {
		if !m.cut[m.id] && !m.cut[to] {
			d = m.running[to]
		}
	})

	if d == nil {
		return nil, transport.ErrNotReached
	}

	table := feature.CallTable(
		[]feature.Feature{{Calls: CallHandlers(func() *Manager { return d.Manager })}},
		func(string) error {
			return nil
		},
	)

	return table.Serve(ctx, m.id, kind, request)
}

func present() trust.Time { return trust.TimeOf(time.Now()) }

// wantAll checks that an answer has n records and no gap.
func wantAll(t *testing.T, a FindResult, n int) {
	t.Helper()
	if len(a.Records) != n || len(a.Gaps)+len(a.MissingStores) != 0 {
		t.Errorf("%d records, gaps %v, missing %v, want %d and nothing else",
			len(a.Records), a.Gaps, a.MissingStores, n)
	}
}

func TestQueryAsksAllMembers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		then := present() - 9*aDay
		a := c.at("a")
		b := c.at("b")
		a.receive(told(zj, one, 1, then))
		c.at("c").receive(told(zj, one, 1, then)) // its sender had no response
		b.RecordVerdict(judged(sh, one, verdict.Valid), "")
		later(time.Minute)
		wantAll(t, b.find(one), 2)
		if len(b.ask(sh, one, 9)) != 1 {
			t.Error("a node has another's record")
		}

		c.isolate("a", true)
		got := b.find(one)
		if !slices.Equal(got.MissingStores, []string{"a"}) ||
			!got.names(zj, then, gapUnavailable) ||
			got.names(zj, then-1, "") {
			t.Errorf("the answer is %+v, want a missing, and a gap from its oldest record on", got)
		}

		c.isolate("a", false)
		wantAll(t, b.find(one), 2)
	})
}

// The node loses its disk right after it has acknowledged a late record. The other provinces learn
// of its last verdicts.
func TestLostDisk(t *testing.T) {
	bubble(t, func(t *testing.T) {
		lists := new(founding)
		abroad := open(t, zj, asIs)
		c := startCluster(t, sh, &provinces{at: map[trust.Province]*testManager{zj: abroad}}, func(c *Config) {
			c.Registry = lists
		})

		lists.Store(true)
		later(time.Hour)
		now := present()
		c.at("a").receive(told(zj, one, 1, now-9*aDay))
		c.at("a").RecordVerdict(judged(zj, two, verdict.Valid), "")
		c.wipe("a")
		c.start("a")
		for range 2 { // at once, and when the gap is written
			got := c.at("a").find(one)
			if len(got.MissingStores) != 0 || !got.names(zj, now-9*aDay, gapLost) || got.names(zj, now-10*aDay, "") {
				t.Errorf("the answer is %+v, want a gap from the lost record on", got)
			}

			later(time.Minute)
		}

		got := trusttest.Must(abroad.Find(t.Context(), about(zj, two, 9)))
		if !got.names(sh, now, gapLost) || got.names(sh, now-600, "") {
			t.Errorf("the other province has the gaps %v, want the last moments", got.Gaps)
		}
	})
}

// founding lists two provinces once the clusters run.
type founding struct{ atomic.Bool }

func (f *founding) View() *registry.View {
	if f.Load() {
		return twoProvinces{}.View()
	}

	return noLists{}.View()
}

func wantHoldsRecords(t *testing.T, err error, remedy string) {
	t.Helper()
	r, ok := errors.AsType[*trust.Refusal](err)
	if !ok || r.Code != trust.HoldsRecords || !strings.Contains(err.Error(), remedy) {
		t.Errorf("removal = %v, want %s and %q", err, trust.HoldsRecords, remedy)
	}
}

func TestRemovalSaysWhatItLoses(t *testing.T) {
	bubble(t, func(t *testing.T) {
		lists := new(founding)
		abroad := open(t, zj, asIs)
		to := &provinces{at: map[trust.Province]*testManager{zj: abroad}, err: errors.New("out of reach")}
		c := startCluster(t, sh, to, func(c *Config) { c.Registry = lists })
		lists.Store(true)
		c.join("d")
		later(time.Minute)

		c.at("b").RecordVerdict(judged(zj, two, verdict.Valid), "")
		wantHoldsRecords(t, c.remove("a", "b", false), "another province")
		to.fail(nil)
		trusttest.Must(0, c.remove("a", "b", false))
		later(time.Minute)
		wantAll(t, c.at("a").find(one), 0)

		then := present()
		c.at("c").RecordVerdict(judged(sh, one, verdict.Valid), "")
		for _, by := range []string{"a", "c"} {
			wantHoldsRecords(t, c.remove(by, "c", false), "move them to PostgreSQL")
			if c.at("c").IsLeaving() {
				t.Error("the node refuses verdicts although it stays")
			}
		}

		later(time.Hour)
		trusttest.Must(0, c.remove("c", "c", true))
		later(time.Minute)
		got := c.at("d").find(one)
		if len(got.MissingStores) != 0 || !got.names(sh, then, gapLost) || got.names(sh, present(), "") {
			t.Errorf("the answer is %+v, want a gap that has ended", got)
		}

		wantAll(t, trusttest.Must(abroad.Find(t.Context(), about(zj, two, 9))), 1)

		c.stop("d")
		wantHoldsRecords(t, c.remove("a", "d", false), "start that node")
		trusttest.Must(0, c.remove("a", "d", true))
	})
}

// The members believe that the node takes nothing until its handover expires, so it must not.
func TestCutOffAfterTheHandover(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		refusal := errors.New("no quorum")
		err := c.at("a").HandOver(t.Context(), "c", false, func() error {
			c.isolate("c", true)
			return refusal
		})

		ask := func() error {
			_, err := c.at("c").StoreQueryRecords([]wire.UsageRecord{told(zj, one, 1, present())})
			return err
		}
		if !errors.Is(err, refusal) || !c.at("c").IsLeaving() || !errors.Is(ask(), wire.ErrBusy) {
			t.Errorf("HandOver = %v, want the refusal, and a node that takes no records", err)
		}

		later(leaveTimeout)
		if err := ask(); err != nil || !c.at("a").find(one).names(zj, present(), gapUnavailable) {
			t.Errorf("Asked = %v, want a node that goes on, and a gap for it", err)
		}
	})
}

func TestBackupHasTheQueriesOfAllMembers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		many := make([]wire.UsageRecord, wire.MaxUsageRecords+1)
		for i := range many {
			many[i] = told(zj, two, 0, present()-trust.Time(i))
		}

		trusttest.Must(c.at("b").StoreQueryRecords(many))
		for i, id := range c.members {
			trusttest.Must(c.at(id).StoreQueryRecords([]wire.UsageRecord{told(zj, one, byte(i), present())}))
			c.at(id).receive(told(gd, one, 9, present()))
		}

		c.stop("c")
		var file bytes.Buffer
		part := c.at("a").Backup(t.Context())
		if err := part.Write(&file); err != nil || part.MissingNodeIDs != "c" {
			t.Fatalf("the backup is missing %q, %v, want c", part.MissingNodeIDs, err)
		}

		cfg := Config{Dir: "records", LocalProvince: sh, Logger: discard, FS: vfs.NewMem()}
		for range 2 {
			trusttest.Must(0, Restore(cfg, bytes.NewReader(file.Bytes())))
		}

		restored := open(t, sh, func(c *Config) {
			listed(c)
			c.FS = cfg.FS
		})

		rows := int64(0)
		for _, usage := range restored.store.Stats() {
			rows += usage.Rows
		}

		got := restored.find(one)
		if len(got.Records) != 2 || rows != int64(2+len(many)) || !got.names(gd, present(), gapLost) {
			t.Errorf("%d rows and the answer %+v, want the queries of a and b once, and a gap for the rest", rows, got)
		}
	})
}

// A restored cluster has lists from its start, and no records.
func TestAllDisksLost(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, listed)
		later(time.Minute)
		if a := c.at("a").find(one); !a.names(zj, present()-170*aDay, gapLost) || a.names(zj, present(), "") {
			t.Errorf("gaps = %v, want all the time before the start", a.Gaps)
		}
	})
}

func TestFloodOfGaps(t *testing.T) {
	bubble(t, func(t *testing.T) {
		d := open(t, sh, asIs)
		for i := range trust.Time(1000) {
			at := present() - 1 - i%10*aDay - 10*i
			d.receive(encodeGap(zj, sh, period{at, at}, fmt.Sprint("cause-", int(i))))
		}

		stored := trusttest.Must(d.findLocal(t.Context(), about(sh, one, 1))).Gaps
		if a := d.find(one); len(stored) != 10*(maxExactGaps+1) || len(a.Gaps) != 1 || a.Gaps[0].Province != zj {
			t.Errorf("%d gaps are stored and %v shown, want few, and one of the sender", len(stored), a.Gaps)
		}
	})
}

func TestOutgoingIsBounded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home := open(t, sh, asIs)
		abroad := open(t, zj, func(c *Config) { c.MaxBytes = 4 << 10 })
		to := &provinces{at: map[trust.Province]*testManager{sh: home}, err: errors.New("out of reach")}
		then := present()
		abroad.run(to)
		for range 500 {
			abroad.RecordVerdict(judged(sh, one, verdict.Valid), "")
		}

		later(3 * cleanupInterval)
		to.fail(nil)
		later(time.Minute)
		if a := home.find(one); len(a.Records) != 0 || !a.names(zj, then, gapNotDelivered) {
			t.Errorf("%d records and gaps %v, want only a gap", len(a.Records), a.Gaps)
		}
	})
}
