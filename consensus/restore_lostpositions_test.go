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
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				var saved []byte
				var backupLog national.LogState // the coordinator will name it, so the cluster must have it

				// The backup is taken after the fourth batch.
				publishFiveBatches(c, func(m *node) {
					saved = takeBackup(t, m)
					backupLog = logState(m, local)
				})

				c.revokeHandleInBatch("lost", 6)
				if test.epochs > 1 {
					c.startEpoch(local, logStateAtSize(c.waitForPublication(), 5))
					c.publishFirstListOfEpoch(2)
				}

				lastLostPosition := c.revokeHandleInBatch("lost, too", 7).Position
				peers := &fakePeers{withholdLeaves: true}
				peers.copyPublishedData(t, c.waitForPublication())
				c.stop(c.nodes[0])

				restored := c.startFromBackup(3, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
					cfg.Federation = peers
				})

				peers.connectTo(restored)
				m := restored.leader()
				if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
					t.Fatal(err)
				}

				restored.waitFor("the advice to start a new epoch", func() bool {
					recovery := m.View().Recovery
					return recovery != nil && strings.Contains(recovery.Problem, "new epoch")
				})

				time.Sleep(time.Minute)
				for _, n := range restored.nodes {
					v := n.View()
					if v.Recovery == nil {
						t.Fatalf("%s after a minute: the recovery has ended, want it to wait", n.id)
					}

					if v.Provinces[local].Head.Log != backupLog {
						t.Fatalf("%s after a minute: log of the head = %+v, want %+v",
							n.id, v.Provinces[local].Head.Log, backupLog)
					}
				}

				restored.startEpoch(local, backupLog)
				restored.waitFor("a report of the loss", func() bool {
					recovery := m.View().Recovery
					return recovery != nil && strings.Contains(recovery.Problem, "has truncated published leaves")
				})

				if err := m.Cluster().GiveUpOnProvince(t.Context(), local); err != nil {
					t.Fatal(err)
				}

				restored.waitForRecovery()
				restored.publishFirstListOfEpoch(test.epochs + 1)
				if receipt := restored.revokeHandleInBatch("afterwards", 5); receipt.Position <= lastLostPosition {
					t.Errorf("AppendBatch() after leaves up to position %d were lost = position %d, want one above",
						lastLostPosition, receipt.Position)
				}

				restored.waitForPublication()
				restored.assertStatesEqual()
			})
		})
	}
}

// logStateAtSize is the state of a node's own log when it had size leaves.
func logStateAtSize(m *node, size uint64) national.LogState {
	tree := statuslog.NewTree()
	for _, leaf := range consensustest.Must(m.Leaves(local, 0, size, ampleBytes)) {
		tree.Append(leaf)
	}

	return national.LogState{Size: size, Root: tree.Root()}
}

// publishFirstListOfEpoch publishes the first trust list of an epoch.
func (c *cluster) publishFirstListOfEpoch(epoch uint64) {
	c.t.Helper()
	l := c.world.Provinces[local].NextList(func(l *list.List) {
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
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		var before, between []byte

		// The first backup is taken after the fourth batch.
		publishFiveBatches(c, func(m *node) { before = takeBackup(t, m) })
		between = takeBackup(t, c.waitForPublication())
		c.revokeHandleInBatch("in the first epoch", 6)
		c.startEpoch(local, logState(c.waitForPublication(), local))
		c.publishFirstListOfEpoch(2)
		c.revokeHandleInBatch("in the second", 7)
		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		c.stop(c.nodes[0])

		for name, saved := range map[string][]byte{"four leaves": before, "five leaves": between} {
			restored := c.startFromBackup(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
				cfg.Federation = peers
			})

			peers.connectTo(restored)
			m := restored.leader()
			if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
				t.Fatal(err)
			}

			restored.waitForRecovery()
			restored.waitForPublication()
			v := m.View().Provinces[local]
			if v.HasDiverged {
				t.Errorf("restored from %s: HasDiverged = true, want false", name)
			}

			if v.Log.Size != 7 {
				t.Errorf("restored from %s: log size = %d, want 7", name, v.Log.Size)
			}

			if len(v.IgnoredLeaves) > 0 {
				t.Errorf("restored from %s: IgnoredLeaves = %v, want none", name, v.IgnoredLeaves)
			}

			if r := restored.revokeHandleInBatch("afterwards", 8); r.LeafIndex != 7 {
				t.Errorf("restored from %s: AppendBatch() = %+v, want leaf 7", name, r)
			}

			restored.stop(restored.nodes[0])
			peers.registries = nil
		}
	})
}
