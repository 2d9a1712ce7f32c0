package consensus

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust/status/compaction"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// crash simulates a power loss and restarts the node.
func (c *cluster) crash(m *node, percent int) {
	c.t.Helper()
	left := m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, 1))})
	logs := copyLogs(m.logs) // after the files: the log is never behind the state
	c.stop(m)
	m.fs, m.logs = left, logs
	c.start(m)
}

// insist retries do on the current leader until it succeeds.
func (c *cluster) insist(what string, do func(*node) error) {
	c.t.Helper()
	var err error
	for range 100 {
		if err = do(c.leader()); err == nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.t.Fatalf("%s: %v", what, err)
}

// A compaction completes identically on all nodes and loses nothing, whichever node crashes during concurrent writes.
func TestCompactionSurvivesCrashes(t *testing.T) {
	for moment := range 6 {
		for _, leader := range []bool{true, false} {
			t.Run(fmt.Sprintf("%d ms, leader %v", moment*75, leader), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { compactAndCrash(t, time.Duration(moment)*75*time.Millisecond, leader) })
			})
		}
	}
}

func compactAndCrash(t *testing.T, moment time.Duration, leader bool) {
	clock := new(jumpingClock)
	c := startCluster(t, 3, clock.set)
	c.begin()
	for _, m := range c.nodes {
		c.watch(m)
	}
	p := c.world.Provinces[own]
	number := uint64(0)
	write := func(e statuslog.Event) {
		number++
		signed := p.Batch(number, e)
		c.insist("AppendBatch", func(m *node) error { _, err := m.AppendBatch(t.Context(), signed); return err })
	}
	for _, e := range []statuslog.Event{suspended("a"), lifted("a"), consensustest.Revoked("b")} {
		write(e)
	}
	c.published()
	clock.jump(25 * time.Hour)
	write(consensustest.Revoked("c"))
	var s *compaction.Statement
	c.insist("PlanCompaction", func(*node) (err error) { s, err = c.published().PlanCompaction(dayLong); return err })
	raw := consensustest.Must(s.Sign(p.ListKey()))
	compacted := make(chan struct{})
	go func() {
		defer close(compacted)
		c.insist("Compact", func(m *node) error { _, err := m.Compact(t.Context(), raw); return err })
	}()
	time.Sleep(moment)
	write(consensustest.Revoked("meanwhile"))
	m := c.leader()
	if !leader {
		m = c.follower()
	}
	c.crash(m, int(moment/time.Millisecond)%101)
	write(consensustest.Revoked("after the crash"))
	<-compacted
	write(consensustest.Revoked("after the compaction"))
	m = c.published()
	c.eventually("what was dropped is removed", func() bool { return m.View().Provinces[own].Next == nil })
	if log := m.View().Provinces[own].Log; log.Generation != 1 || log.Size != number-2 || log.End != number {
		t.Errorf("log = %+v, want %d leaves of generation 1 up to position %d", log, number-2, number)
	}
	for _, handle := range []string{"b", "c", "meanwhile", "after the crash", "after the compaction"} {
		checkEvents(t, m, own, consensustest.Revoked(handle), 1)
	}
	checkEvents(t, m, own, lifted("a"), 0)
	c.checkEqual()
	c.checkHeads()
}
