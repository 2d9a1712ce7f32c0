package consensus

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A cluster whose published leaves are lost everywhere signs nothing and asks for a new epoch. That
// epoch never reuses their positions.
func TestLostPositionsAreNotGivenAgain(t *testing.T) {
	for _, test := range []struct {
		name   string
		epochs uint64 // started after the backup; each skips positions
	}{
		{name: "nothing is left of the lost leaves", epochs: 1},
		{name: "an epoch began after the backup", epochs: 2},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, nil)
				c.begin()
				var saved []byte
				var stands national.LogState // the coordinator will name it, so the cluster must have it
				growOwn(c, func(m *node) {
					saved = backupOf(t, m)
					stands = logOf(m, own)
				})

				c.push(6, "lost")
				if test.epochs > 1 {
					c.newEpoch(own, firstLeaves(c.published(), 5))
					c.publishIn(2)
				}

				given := c.push(7, "lost, too").Position
				world := &others{without: true}
				world.hold(t, c.published())
				c.stop(c.nodes[0])

				d := c.restored(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
					cfg.Federation = world
				})

				world.serve(d)
				m := d.leader()
				if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
					t.Fatal(err)
				}

				d.eventually("that it says what helps", func() bool {
					u := m.View().Recovery
					return u != nil && strings.Contains(u.Problem, "new epoch")
				})

				time.Sleep(time.Minute)
				for _, n := range d.nodes {
					v := n.View()
					if v.Recovery == nil {
						t.Fatalf("%s after a minute: the recovery has ended, want it to wait", n.id)
					}

					if v.Provinces[own].Head.Log != stands {
						t.Fatalf("%s after a minute: log of the head = %+v, want %+v",
							n.id, v.Provinces[own].Head.Log, stands)
					}
				}

				d.newEpoch(own, stands)
				d.eventually("that it names the loss", func() bool {
					u := m.View().Recovery
					return u != nil && strings.Contains(u.Problem, "has truncated published leaves")
				})

				if err := m.Cluster().GiveUpOnProvince(t.Context(), own); err != nil {
					t.Fatal(err)
				}

				d.awaitRecovery()
				d.publishIn(test.epochs + 1)
				if receipt := d.push(5, "afterwards"); receipt.Position <= given {
					t.Errorf("AppendBatch() after leaves up to position %d were lost = position %d, want one above",
						given, receipt.Position)
				}

				d.published()
				d.checkEqual()
			})
		})
	}
}

// firstLeaves is the state of a node's own log when it had size leaves.
func firstLeaves(m *node, size uint64) national.LogState {
	tree := statuslog.NewTree()
	for _, leaf := range consensustest.Must(m.Leaves(own, 0, size, 1<<20)) {
		tree.Append(leaf)
	}

	return national.LogState{Size: size, Root: tree.Root()}
}

// publishIn publishes the first trust list of an epoch.
func (c *cluster) publishIn(epoch uint64) {
	c.t.Helper()
	l := c.world.Provinces[own].NextList(func(l *list.List) {
		l.Epoch = epoch
		l.Number = 1
		l.Previous = trust.Digest{}
	})

	if err := c.leader().PublishTrustList(c.t.Context(), l.Raw); err != nil {
		c.t.Fatal(err)
	}
}

// A cluster that was restored from before the last epoch fetches that epoch's log, even if its own
// is shorter.
func TestRestoredFromBeforeAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		var before, between []byte
		growOwn(c, func(m *node) { before = backupOf(t, m) })
		between = backupOf(t, c.published())
		c.push(6, "in the first epoch")
		c.newEpoch(own, logOf(c.published(), own))
		c.publishIn(2)
		c.push(7, "in the second")
		world := &others{}
		world.hold(t, c.published())
		c.stop(c.nodes[0])

		for name, saved := range map[string][]byte{"four leaves": before, "five leaves": between} {
			d := c.restored(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) { cfg.Federation = world })
			world.serve(d)
			m := d.leader()
			if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
				t.Fatal(err)
			}

			d.awaitRecovery()
			d.published()
			v := m.View().Provinces[own]
			if v.HasDiverged {
				t.Errorf("restored from %s: HasDiverged = true, want false", name)
			}

			if v.Log.Size != 7 {
				t.Errorf("restored from %s: log size = %d, want 7", name, v.Log.Size)
			}

			if len(v.IgnoredLeaves) > 0 {
				t.Errorf("restored from %s: IgnoredLeaves = %v, want none", name, v.IgnoredLeaves)
			}

			if r := d.push(8, "afterwards"); r.LeafIndex != 7 {
				t.Errorf("restored from %s: AppendBatch() = %+v, want leaf 7", name, r)
			}

			d.stop(d.nodes[0])
			world.to = nil
		}
	})
}
