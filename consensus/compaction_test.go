package consensus

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const dayLong = 24 * 3600

// suspended and lifted are events that a compaction may drop, unlike a revocation.
func suspended(handle string) statuslog.Event {
	e := consensustest.Revoked(handle)
	e.Status, e.Effective = statuslog.StatusSuspended, e.Effective-3*dayLong
	return e
}

func lifted(handle string) statuslog.Event {
	e := consensustest.Revoked(handle)
	e.Status, e.Effective = statuslog.StatusValid, e.Effective-2*dayLong
	return e
}

// A jumpingClock lets a day pass without a hundred thousand heartbeats.
type jumpingClock struct{ ahead atomic.Int64 }

func (j *jumpingClock) set(cfg *Config) { cfg.Clock = j.now }

func (j *jumpingClock) now() time.Time { return time.Now().Add(time.Duration(j.ahead.Load())) }

func (j *jumpingClock) jump(d time.Duration) { j.ahead.Add(int64(d)) }

// compactOwn has the own log grow for a day, and compacts it.
func compactOwn(t *testing.T, c *cluster, clock *jumpingClock, before func(*node)) *compaction.Document {
	t.Helper()
	p := c.world.Provinces[own]
	for i, e := range []statuslog.Event{suspended("a"), lifted("a"), consensustest.Revoked("b")} {
		if _, err := c.leader().AppendBatch(t.Context(), p.Batch(uint64(i+1), e)); err != nil {
			t.Fatal(err)
		}
	}
	c.published()
	clock.jump(25 * time.Hour)
	c.push(4, "c")
	m := c.published()
	before(m)
	s, err := m.PlanCompaction(dayLong)
	if err != nil || s == nil || fmt.Sprint(s.Dropped) != "[{0 2}]" {
		t.Fatalf("PlanCompaction() = %+v, %v, want positions 0 and 1 dropped", s, err)
	}
	c.push(5, "d") // the log grows while the statement is being signed
	c.published()
	raw := consensustest.Must(s.Sign(p.ListKey()))
	for range 2 {
		if _, err := c.leader().Compact(t.Context(), raw); err != nil {
			t.Fatalf("Compact() = %v, want no error", err)
		}
	}
	return consensustest.Must(compaction.Read(raw))
}

func TestCompactTheOwnLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 3, clock.set)
		c.begin()
		c.watch(c.leader())
		d := compactOwn(t, c, clock, func(*node) {})
		m := c.published()
		v := m.View().Provinces[own]
		if v.Log.Generation != 1 || v.Log.Size != 3 || v.Log.End != 5 || v.Log.HistoryFrom != d.HistoryFrom || v.Head.Log.Generation != 1 {
			t.Errorf("log after the compaction = %+v under %+v, want 3 leaves of generation 1 up to position 5", v.Log, v.Head.Log)
		}
		checkEvents(t, m, own, lifted("a"), 0)
		checkEvents(t, m, own, consensustest.Revoked("b"), 1)
		checkEvents(t, m, own, consensustest.Revoked("d"), 1)
		p := c.world.Provinces[own]
		var number *state.NumberError
		if _, err := m.AppendBatch(t.Context(), p.Batch(1, suspended("a"))); !errors.As(err, &number) || number.Expected != 6 {
			t.Errorf("AppendBatch(an old number) = %v, want that 6 is expected", err)
		}
		before := c.push(6, "e")
		if before.Position != 5 || before.Leaf != 3 {
			t.Errorf("AppendBatch() = %+v, want position 5 of leaf 3", before)
		}
		c.stop(c.nodes[1])
		c.start(c.nodes[1])
		c.settle()
		c.checkEqual()
		c.checkHeads()
	})
}

func TestCompactRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 1, clock.set)
		c.begin()
		p, m := c.world.Provinces[own], c.leader()
		if _, err := m.PlanCompaction(dayLong - 1); codeOf(err) != trust.Malformed && codeOf(err) != trust.NotReady {
			t.Errorf("PlanCompaction(less than a day) = %v, want a refusal", err)
		}
		for i, e := range []statuslog.Event{suspended("a"), lifted("a"), consensustest.Revoked("b")} {
			if _, err := m.AppendBatch(t.Context(), p.Batch(uint64(i+1), e)); err != nil {
				t.Fatal(err)
			}
		}
		c.published()
		clock.jump(25 * time.Hour)
		c.push(4, "c")
		c.published()
		s, err := m.PlanCompaction(dayLong)
		if err != nil {
			t.Fatal(err)
		}
		before := m.digest(t)
		for _, test := range []struct {
			name   string
			want   trust.RefusalCode
			change func(*compaction.Statement)
		}{
			{"another province", trust.ForeignProvince, func(s *compaction.Statement) { s.Province = foreign }},
			{"another session", trust.WrongSession, func(s *compaction.Statement) { s.Session++ }},
			{"another generation", trust.WrongSuccession, func(s *compaction.Statement) { s.Old.Generation++; s.New.Generation++ }},
			{"from the future", trust.FromFuture, func(s *compaction.Statement) { s.Issued += dayLong; s.HistoryFrom += dayLong }},
			{"more than was published", trust.NotReady, func(s *compaction.Statement) { s.Old.Size += 9; s.New.Size += 9 }},
			{"another old root", trust.RootMismatch, func(s *compaction.Statement) { s.Old.Root[0]++ }},
			{"another new root", trust.RootMismatch, func(s *compaction.Statement) { s.New.Root[0]++ }},
			{"a revocation in force", trust.WrongDrop, func(s *compaction.Statement) { s.Dropped = []compaction.Range{{From: 1, Until: 3}} }},
		} {
			other := *s
			test.change(&other)
			if _, err := m.Compact(t.Context(), consensustest.Must(other.Sign(p.ListKey()))); codeOf(err) != test.want {
				t.Errorf("Compact(%s) = %v, want %s", test.name, err, test.want)
			}
		}
		for name, raw := range map[string][]byte{
			"no signature": consensustest.Must(s.Sign()), "the head key": consensustest.Must(s.Sign(p.HeadKey())),
		} {
			if _, err := m.Compact(t.Context(), raw); codeOf(err) != trust.ThresholdMissed {
				t.Errorf("Compact(%s) = %v, want %s", name, err, trust.ThresholdMissed)
			}
		}
		if log := m.View().Provinces[own].Log; log.Generation != 0 || log.Size != 4 {
			t.Errorf("log after the refusals = %+v (state %s, was %s), want it untouched", log, m.digest(t), before)
		}
	})
}

// A cluster that was restored from before its compaction fetches the new generation before it signs again.
func TestRestoredFromBeforeACompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 1, clock.set)
		c.begin()
		c.watch(c.leader())
		var saved []byte
		d := compactOwn(t, c, clock, func(m *node) { saved = backupOf(t, m) })
		c.push(6, "after")
		world := &others{}
		world.hold(t, c.published())
		after := backupOf(t, c.nodes[0])
		c.stop(c.nodes[0])

		for name, copy := range map[string][]byte{"before": saved, "after": after} {
			e := c.twin(3, copy, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Witnesses, cfg.Clock = world, clock.now })
			world.serve(e)
			e.watch(e.nodes[0])
			e.awaitRecovery()
			m := e.published()
			v := m.View().Provinces[own]
			if v.Log.Generation != 1 || v.Log.Size != 4 || v.Log.HistoryFrom != d.HistoryFrom || len(v.NotCounting) > 0 {
				t.Errorf("restored from %s: log %+v, not counting %v, want 4 leaves of generation 1", name, v.Log, v.NotCounting)
			}
			if r := e.push(7, "again "+name); r.Position != 6 {
				t.Errorf("restored from %s: AppendBatch() = %+v, want position 6", name, r)
			}
			e.checkEqual()
			e.mu.Lock()
			for digest, h := range c.heads {
				e.heads[digest] = h
			}
			e.mu.Unlock()
			e.checkHeads()
			for _, m := range e.nodes {
				e.stop(m)
			}
			world.to = nil
		}
	})
}

// unpublishedBackup returns a backup of a copy of c that has accepted a batch after its last head.
func unpublishedBackup(c *cluster, batch []byte) []byte {
	c.t.Helper()
	mute := c.twin(1, backupOf(c.t, c.published()), repair.RestoreOptions{NoOtherProvince: true}, func(cfg *Config) { cfg.HeadKeys = nil })
	defer mute.stop(mute.nodes[0])
	mute.awaitRecovery()
	if _, err := mute.leader().AppendBatch(c.t.Context(), batch); err != nil {
		c.t.Fatal(err)
	}
	return backupOf(c.t, mute.nodes[0])
}

// A backup has a batch that was published later and then dropped by a compaction. The recovery must not append it again. A revocation
// under the same number was never dropped, so it returns as a doubt.
func TestRecoveryLeavesOutCompactedBatches(t *testing.T) {
	for _, revocation := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			clock := new(jumpingClock)
			c := startCluster(t, 1, clock.set)
			c.begin()
			event, void := suspended("a"), 0
			if revocation {
				event, void = consensustest.Revoked("lost"), 1
			}
			saved := unpublishedBackup(c, c.world.Provinces[own].Batch(1, event))
			compactOwn(t, c, clock, func(*node) {})
			world := &others{}
			world.hold(t, c.published())
			c.stop(c.nodes[0])
			e := c.twin(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Witnesses, cfg.Clock = world, clock.now })
			world.serve(e)
			e.awaitRecovery()
			if v := e.published().View().Provinces[own]; int(v.Log.Size) != 3+void || len(v.NotCounting) != void {
				t.Errorf("log after the recovery has %d leaves, not counting %v; want 3 that count and %d more", v.Log.Size, v.NotCounting, void)
			}
		})
	}
}
