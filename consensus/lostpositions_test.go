package consensus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A cluster whose published leaves are lost everywhere signs nothing and asks for a new session. That session never reuses their
// positions.
func TestLostPositionsAreNotGivenAgain(t *testing.T) {
	for _, test := range []struct {
		name      string
		sessions  uint64 // started after the backup; each skips positions
		statement bool   // peers still have the one that started the lost generation
	}{
		{name: "nothing is left of the lost generation", sessions: 1},
		{name: "its statement is left", sessions: 1, statement: true},
		{name: "a session began in it", sessions: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clock := new(jumpingClock)
				c := startCluster(t, 1, clock.set)
				c.begin()
				var saved []byte
				var stands national.LogState // the coordinator will name it, so the cluster must have it
				compactOwn(t, c, clock, func(m *node) { saved, stands = backupOf(t, m), logOf(m, own) })
				c.push(6, "lost")
				if test.sessions > 1 {
					c.newSession(own, firstLeaf(t, c.published()))
					c.publishIn(2)
				}
				given := c.push(7, "lost, too").Position
				world := &others{without: true}
				world.hold(t, c.published())
				c.stop(c.nodes[0])

				d := c.twin(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Witnesses, cfg.Clock = world, clock.now })
				world.serve(d)
				m := d.leader()
				if err := m.AdoptNational(t.Context(), c.world.Raws()); err != nil {
					t.Fatal(err)
				}
				if test.statement {
					d.eventually("the statement is followed", func() bool {
						return m.AdoptCompaction(t.Context(), registry.Update{
							Province: own, Head: world.own.Head.Raw, List: world.list, Generation: 1, Compaction: world.own.Compaction.Raw,
						}) == nil
					})
					stands = logOf(m, own)
				}
				d.eventually("that it says what helps", func() bool {
					u := m.View().Recovering
					return u != nil && strings.Contains(u.Trouble, "new session")
				})
				time.Sleep(time.Minute)
				for _, n := range d.nodes {
					if v := n.View(); v.Recovering == nil || v.Provinces[own].Head.Log.Generation != 0 {
						t.Fatalf("after a minute %s is unsettled: %+v, with head %+v; want it to wait and to sign nothing", n.id, v.Recovering, v.Provinces[own].Head.Head)
					}
				}

				d.newSession(own, stands)
				d.eventually("that it names the loss", func() bool {
					u := m.View().Recovering
					return u != nil && strings.Contains(u.Trouble, "has cut published leaves")
				})
				if err := m.Cluster().GiveUp(t.Context(), own); err != nil {
					t.Fatal(err)
				}
				d.awaitRecovery()
				d.publishIn(test.sessions + 1)
				if receipt := d.push(5, "afterwards"); receipt.Position <= given {
					t.Errorf("AppendBatch() after leaves up to position %d were lost = position %d, want one above", given, receipt.Position)
				}
				d.published()
				d.checkEqual()
			})
		})
	}
}

// firstLeaf is the state of a node's own log when it had one leaf.
func firstLeaf(t *testing.T, m *node) national.LogState {
	t.Helper()
	s := logOf(m, own)
	tree := statuslog.NewTree()
	tree.Append(consensustest.Must(m.Leaves(own, s.Generation, 0, 1, 1<<20))[0])
	s.Size, s.Root = 1, tree.Root()
	return s
}

// publishIn publishes the first trust list of a session.
func (c *cluster) publishIn(session uint64) {
	c.t.Helper()
	l := c.world.Provinces[own].NextList(func(l *list.List) { l.Session, l.Number, l.Previous = session, 1, trust.Digest{} })
	if err := c.leader().PublishList(c.t.Context(), l.Raw); err != nil {
		c.t.Fatal(err)
	}
}

// A cluster that was restored from before the last session fetches that session's log, even if its own is shorter or of another
// generation.
func TestRestoredFromBeforeASession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 1, clock.set)
		c.begin()
		var before, between []byte
		compactOwn(t, c, clock, func(m *node) { before = backupOf(t, m) })
		between = backupOf(t, c.published())
		c.push(6, "in the first session")
		c.newSession(own, logOf(c.published(), own))
		c.publishIn(2)
		c.push(7, "in the second")
		world := &others{}
		world.hold(t, c.published())
		c.stop(c.nodes[0])

		for name, saved := range map[string][]byte{"before the compaction": before, "after it": between} {
			d := c.twin(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Witnesses, cfg.Clock = world, clock.now })
			world.serve(d)
			m := d.leader()
			if err := m.AdoptNational(t.Context(), c.world.Raws()); err != nil {
				t.Fatal(err)
			}
			d.awaitRecovery()
			d.published()
			if v := m.View().Provinces[own]; v.Diverged || v.Log.Size != 5 || len(v.NotCounting) > 0 {
				t.Errorf("restored from %s: log %+v, diverged %v, not counting %v; want 5 leaves", name, v.Log, v.Diverged, v.NotCounting)
			}
			if r := d.push(8, "afterwards"); r.Leaf != 5 {
				t.Errorf("restored from %s: AppendBatch() = %+v, want leaf 5", name, r)
			}
			d.stop(d.nodes[0])
			world.to = nil
		}
	})
}
