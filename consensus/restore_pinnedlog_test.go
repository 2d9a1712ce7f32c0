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
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The coordinator pins the whole published log, and the cluster is restored from an older backup.
// It takes exactly the pinned leaves, without a head, and only then signs again.
func TestRestoredClusterCompletesThePinnedLog(t *testing.T) {
	for name, test := range map[string]struct{ keysStolen, recoveryEnded bool }{
		"a new epoch": {},
		"stolen keys": {keysStolen: true},
		"a new epoch after the recovery has ended": {recoveryEnded: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				p := c.world.Provinces[local]
				c.revokeHandleInBatch("in the backup", 1)
				saved := takeBackup(t, c.waitForPublication())
				c.revokeHandleInBatch("second", 2)
				c.revokeHandleInBatch("third", 3)
				lastHead := c.waitForPublication().View().Provinces[local].Head
				leaves := consensustest.Must(c.leader().Leaves(local, 0, 3, ampleBytes))
				c.stop(c.nodes[0])

				options := repair.RestoreOptions{Force: true, NoOtherProvince: test.recoveryEnded}
				restored := c.startFromBackup(3, saved, options, func(cfg *Config) {
					cfg.HeadKeys = append(cfg.HeadKeys, consensustest.Key("new head"))
					cfg.Federation = &fakePeers{}
					if !test.recoveryEnded {
						cfg.Federation = &fakePeers{silent: true}
					}
				})

				m := restored.leader()
				stageLeaves := func(from uint64, leaves ...[]byte) error {
					return restored.follower().StageLeaves(t.Context(), registry.Update{
						Province:       local,
						FirstLeafIndex: from,
						Leaves:         leaves,
					})
				}

				assertRefused(t, "leaves that nothing pins", stageLeaves(1, leaves[1]), trust.Malformed)
				if test.recoveryEnded {
					restored.waitForRecovery()
				}

				var firstList *list.Document
				if test.keysStolen {
					restored.mustAcceptNationalLists(restored.signCompromiseNotice(lastHead))
					n, l := restored.signEpochWithNewKeys(p.Lists[0])
					restored.mustAcceptNationalLists(n)
					firstList = l
				} else {
					restored.startEpoch(local, lastHead.Log)
					firstList = p.NextList(func(l *list.List) {
						l.Epoch = 2
						l.Number = 1
						l.Previous = trust.Digest{}
					})
				}

				if err := m.Cluster().GiveUpOnProvince(t.Context(), foreign); err != nil {
					t.Fatal(err)
				}

				other := consensustest.Must(statuslog.ReadLeaf(leaves[2]))
				other.RawBatch = p.SignBatch(3, consensustest.Revocation("not pinned"))
				if err := stageLeaves(1, leaves[1], other.Marshal()); err != nil {
					t.Fatal(err)
				}

				time.Sleep(time.Minute)
				v := m.View()
				if v.Recovery == nil {
					t.Fatal("after the wrong leaves: the recovery has ended, want it to wait")
				}

				if want := "3 leaves that the national list pins"; !strings.Contains(v.Recovery.Problem, want) {
					t.Fatalf("after the wrong leaves: Problem = %q, want it to contain %q",
						v.Recovery.Problem, want)
				}

				if v.Provinces[local].HasDiverged {
					t.Fatal("after the wrong leaves: HasDiverged = true, want false")
				}

				if v.Provinces[local].Log.Size != 1 {
					t.Fatalf("after the wrong leaves: log size = %d, want 1", v.Provinces[local].Log.Size)
				}

				if v.CheckLogComplete(local, now()) == nil {
					t.Fatal("after the wrong leaves: CheckLogComplete() = nil, want an error")
				}

				// A call without leaves drops the wrong ones.
				for _, err := range []error{stageLeaves(0), stageLeaves(1, leaves[1]), stageLeaves(2, leaves[2])} {
					if err != nil {
						t.Fatal(err)
					}
				}

				restored.waitForRecovery()
				restored.stop(restored.follower())
				if err := m.PublishTrustList(t.Context(), firstList.Raw); err != nil {
					t.Fatal(err)
				}

				h := restored.waitForPublication().View().Provinces[local].Head
				if h.Epoch != 2 {
					t.Errorf("epoch of the next head = %d, want 2", h.Epoch)
				}

				if h.Log != lastHead.Log {
					t.Errorf("log of the next head = %+v, want %+v", h.Log, lastHead.Log)
				}

				assertHandleStatus(t, m, local, "third", statuslog.StatusRevoked)
				restored.revokeHandleInBatch("afterwards", 4)
				for _, n := range restored.nodes {
					if n.Registry == nil {
						restored.start(n)
					}
				}

				restored.assertStatesEqual()
			})
		})
	}
}

// A backup has one leaf that no signed head covers. A cluster restored from it sets that leaf aside
// while it waits for its silent peers. When the coordinator starts an epoch whose log includes the
// leaf, the cluster puts it back without fetching it. The first restored cluster only supplies that
// log's size and root.
func TestEpochKeepsUnpublishedLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		saved := takeBackupWithUnpublishedBatch(c, c.world.Provinces[local].SignBatch(1, consensustest.Revocation("x")))
		c.stop(c.nodes[0])
		withoutPeers := repair.RestoreOptions{Force: true, NoOtherProvince: true}
		fullLog := c.startFromBackup(1, saved, withoutPeers, defaultConfig).waitForRecoveredProvince().Head.Log
		restored := c.startFromBackup(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = &fakePeers{silent: true}
		})

		restored.waitFor("a leaf saved as unpublished", func() bool {
			return logState(restored.leader(), local).Size == 0
		})

		restored.startEpoch(local, fullLog)
		p := restored.leader().View().Provinces[local]
		if got := logState(restored.leader(), local); got != fullLog {
			t.Errorf("log in the new epoch = %+v, want %+v", got, fullLog)
		}

		if fullLog.Size != 1 {
			t.Errorf("size of the pinned log = %d, want 1", fullLog.Size)
		}

		if p.MissingLog != nil {
			t.Errorf("MissingLog = %+v, want nil", p.MissingLog)
		}

		if p.HasDiverged {
			t.Error("HasDiverged = true, want false")
		}
	})
}
