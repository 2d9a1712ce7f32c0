package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A testCluster connects Keepers through their real calls. The first member that runs leads.
type testCluster struct {
	t      *testing.T
	own    trust.Province
	change func(*Config)
	to     Provinces

	mu      sync.Mutex
	members []string
	running map[string]*testKeeper
	disks   map[string]*vfs.MemFS
	cut     map[string]bool
	failing string // a kind of call that reaches nobody
}

func startCluster(t *testing.T, own trust.Province, to Provinces, change func(*Config)) *testCluster {
	c := &testCluster{t: t, own: own, to: to, change: change, running: map[string]*testKeeper{}, disks: map[string]*vfs.MemFS{}, cut: map[string]bool{}}
	for _, id := range []string{"a", "b", "c"} {
		c.join(id)
	}
	return c
}

func (c *testCluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *testCluster) at(id string) (d *testKeeper) {
	c.locked(func() { d = c.running[id] })
	return d
}

func (c *testCluster) join(id string) {
	c.locked(func() { c.members = append(c.members, id) })
	c.start(id)
}

func (c *testCluster) start(id string) {
	c.disks[id] = cmp.Or(c.disks[id], vfs.NewCrashableMem())
	d := open(c.t, c.own, func(cfg *Config) { cfg.Node, cfg.FS, cfg.Members = id, c.disks[id], member{c, id}; c.change(cfg) })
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
func (c *testCluster) remove(by, id string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	err := c.at(by).HandOver(ctx, id, func() error {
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

func (m member) Others() (ids []string) {
	m.locked(func() { ids = slices.DeleteFunc(slices.Clone(m.members), func(id string) bool { return id == m.id }) })
	return ids
}

func (m member) Leads() (leads bool) {
	m.locked(func() {
		i := slices.IndexFunc(m.members, func(id string) bool { return m.running[id] != nil && !m.cut[id] })
		leads = i >= 0 && m.members[i] == m.id
	})
	return leads
}

func (m member) Call(ctx context.Context, to, kind string, request []byte) ([]byte, error) {
	var d *testKeeper
	m.locked(func() {
		if !m.cut[m.id] && !m.cut[to] && kind != m.failing {
			d = m.running[to]
		}
	})
	if d == nil {
		return nil, transport.ErrNotReached
	}
	table := feature.Table([]feature.Feature{{Calls: Calls(func() *Keeper { return d.Keeper })}}, func(string) error { return nil })
	return table.Serve(ctx, m.id, kind, request)
}

func present() trust.Time { return trust.TimeOf(time.Now()) }

// wantAll checks that an answer has n records and no gap.
func wantAll(t *testing.T, a Answer, n int) {
	t.Helper()
	if len(a.Uses) != n || len(a.Gaps)+len(a.Missing) != 0 {
		t.Errorf("%d records, gaps %v, missing %v, want %d and nothing else", len(a.Uses), a.Gaps, a.Missing, n)
	}
}

func TestSecondCopy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		a, b := c.at("a"), c.at("b")
		if _, err := a.Asked([]wire.Use{told(zj, one, 1, present())}); err != nil || len(b.ask(sh, one, 9)) != 1 {
			t.Errorf("Asked = %v before a second node had the record", err)
		}
		a.Judged(judged(sh, two, verdict.Valid), "")
		later(2 * time.Second)
		if len(b.ask(sh, two, 9)) != 1 || a.counted("hutong_use_records_total", eventAlone) != 0 {
			t.Error("a verdict's record has no second copy after two seconds")
		}

		c.isolate("a", true)
		if kept, err := a.Asked([]wire.Use{told(zj, one, 2, present())}); kept != 1 || a.counted("hutong_use_records_total", eventAlone) != 1 {
			t.Errorf("Asked of a lone node = %d, %v, want 1 and a count", kept, err)
		}
		if _, err := a.Receive(t.Context(), []wire.Use{told(zj, two, 3, present())}); !errors.Is(err, wire.ErrBusy) {
			t.Errorf("Receive of a lone node = %v, want %v", err, wire.ErrBusy)
		}
		later(time.Minute)
		if got := b.find(one); a.State().SingleSeconds < 55 || !slices.Equal(got.Missing, []string{"a"}) || !got.names(zj, present()-60, gapUnavailable) {
			t.Errorf("state %+v, answer %+v, want a minute alone, and a gap", a.State(), got)
		}
		c.isolate("a", false)
		later(5 * time.Second)
		if wantAll(t, b.find(one), 2); a.State().SingleSeconds != 0 {
			t.Errorf("state %+v, want no single copy", a.State())
		}
	})
}

// Planned replacements leave no gap, although each node is removed right after a verdict and after its successor has joined.
func TestReplaceAllNodes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		c.at("a").receive(told(zj, one, 1, present()-30*aDay), told(zj, one, 2, present()))
		later(cleanupInterval + time.Minute) // the log is gone
		for i, id := range []string{"a", "b", "c"} {
			c.join(id + "2")
			c.at(id).Judged(judged(sh, one, verdict.Valid), "")
			if err := c.remove([]string{id, "a2"}[i%2], id); err != nil {
				t.Fatal(err)
			}
		}
		later(time.Minute)
		wantAll(t, c.at("c2").find(one), 5)

		refusal := errors.New("no quorum")
		err := c.at("a2").HandOver(t.Context(), "b2", func() error {
			if !c.at("b2").Leaving() {
				t.Error("the node still gives verdicts after its handover")
			}
			return refusal
		})
		if later(5 * time.Second); !errors.Is(err, refusal) || c.at("b2").Leaving() {
			t.Errorf("HandOver = %v, want the refusal, and a node that goes on", err)
		}
		c.isolate("a2", true)
		if err := c.remove("a2", "a2"); err == nil {
			t.Error("a node left although nobody took its records")
		}
	})
}

func TestSlowNodeIsNotTakenForDead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := startCluster(t, sh, nil, asIs)
		c.locked(func() { c.failing = callLeave })
		if err := c.remove("a", "c"); err == nil {
			t.Fatal("a node that responds was removed without a handover")
		}
		c.kill("c")
		if err := c.remove("a", "c"); err != nil {
			t.Errorf("removing a dead node = %v, want nil", err)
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
			d.receive(gapRecord(zj, sh, period{at, at}, fmt.Sprint("cause-", int(i))))
		}
		stored := trusttest.Must(d.held(t.Context(), about(sh, one, 1))).Gaps
		if a := d.find(one); len(stored) != 10*(exactGaps+1) || len(a.Gaps) != 1 || a.Gaps[0].Province != zj {
			t.Errorf("%d gaps are stored and %v shown, want few, and one of the sender", len(stored), a.Gaps)
		}
	})
}

func TestOutgoingIsBounded(t *testing.T) {
	bubble(t, func(t *testing.T) {
		home, abroad := open(t, sh, asIs), open(t, zj, func(c *Config) { c.MaxBytes = 4 << 10 })
		to, then := &provinces{at: map[trust.Province]*testKeeper{sh: home}, err: errors.New("out of reach")}, present()
		abroad.run(to)
		for range 500 {
			abroad.Judged(judged(sh, one, verdict.Valid), "")
		}
		later(3 * cleanupInterval)
		to.fail(nil)
		later(time.Minute)
		if a := home.find(one); len(a.Uses) != 0 || !a.names(zj, then, gapNotDelivered) {
			t.Errorf("%d records and gaps %v, want only a gap", len(a.Uses), a.Gaps)
		}
	})
}
