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
	for name, test := range map[string]struct{ stolen, ended bool }{
		"a new epoch": {},
		"stolen keys": {stolen: true},
		"a new epoch after the recovery has ended": {ended: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, nil)
				c.begin()
				p := c.world.Provinces[own]
				c.push(1, "in the backup")
				saved := backupOf(t, c.published())
				c.push(2, "second")
				c.push(3, "third")
				last := c.published().View().Provinces[own].Head
				leaves := consensustest.Must(c.leader().Leaves(own, 0, 3, 1<<20))
				c.stop(c.nodes[0])

				d := c.restored(
					3,
					saved,
					repair.RestoreOptions{Force: true, NoOtherProvince: test.ended},
					func(cfg *Config) {
						cfg.HeadKeys = append(cfg.HeadKeys, consensustest.Key("new head"))
						cfg.Federation = &others{}
						if !test.ended {
							cfg.Federation = &others{silent: true}
						}
					},
				)

				m := d.leader()
				stage := func(from uint64, leaves ...[]byte) error {
					return d.follower().StageLeaves(t.Context(), registry.Update{
						Province:       own,
						FirstLeafIndex: from,
						Leaves:         leaves,
					})
				}

				wantCode(t, "leaves that nothing pins", stage(1, leaves[1]), trust.Malformed)
				if test.ended {
					d.awaitRecovery()
				}

				var first *list.Document
				if test.stolen {
					d.mustAccept(d.compromised(last))
					n, l := d.afterCompromise(p.Lists[0])
					d.mustAccept(n)
					first = l
				} else {
					d.newEpoch(own, last.Log)
					first = p.NextList(func(l *list.List) {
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
				if err := stage(1, leaves[1], other.Marshal()); err != nil {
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

				if v.Provinces[own].HasDiverged {
					t.Fatal("after the wrong leaves: HasDiverged = true, want false")
				}

				if v.Provinces[own].Log.Size != 1 {
					t.Fatalf("after the wrong leaves: log size = %d, want 1", v.Provinces[own].Log.Size)
				}

				if v.CheckLogComplete(own, now()) == nil {
					t.Fatal("after the wrong leaves: CheckLogComplete() = nil, want an error")
				}

				for _, err := range []error{stage(0), stage(1, leaves[1]), stage(2, leaves[2])} {
					if err != nil {
						t.Fatal(err)
					}
				}

				d.awaitRecovery()
				d.stop(d.follower())
				if err := m.PublishTrustList(t.Context(), first.Raw); err != nil {
					t.Fatal(err)
				}

				h := d.published().View().Provinces[own].Head
				if h.Epoch != 2 {
					t.Errorf("epoch of the next head = %d, want 2", h.Epoch)
				}

				if h.Log != last.Log {
					t.Errorf("log of the next head = %+v, want %+v", h.Log, last.Log)
				}

				checkStatus(t, m, own, "third", statuslog.StatusRevoked)
				d.push(4, "afterwards")
				for _, n := range d.nodes {
					if n.Registry == nil {
						d.start(n)
					}
				}

				d.checkEqual()
			})
		})
	}
}

// A recovery has saved a leaf as unpublished when the coordinator starts an epoch with that leaf.
// The cluster needs no other copy.
func TestEpochKeepsUnpublishedLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		saved := unpublishedBackup(c, c.world.Provinces[own].SignBatch(1, consensustest.Revocation("x")))
		c.stop(c.nodes[0])
		whole := c.restored(1, saved, repair.RestoreOptions{
			Force:           true,
			NoOtherProvince: true,
		}, nil).afterRecovery().Head.Log
		d := c.restored(1, saved, repair.RestoreOptions{Force: true}, func(cfg *Config) {
			cfg.Federation = &others{silent: true}
		})

		d.eventually("a leaf saved as unpublished", func() bool { return logOf(d.leader(), own).Size == 0 })
		d.newEpoch(own, whole)
		p := d.leader().View().Provinces[own]
		if got := logOf(d.leader(), own); got != whole {
			t.Errorf("log in the new epoch = %+v, want %+v", got, whole)
		}

		if whole.Size != 1 {
			t.Errorf("size of the pinned log = %d, want 1", whole.Size)
		}

		if p.MissingLog != nil {
			t.Errorf("MissingLog = %+v, want nil", p.MissingLog)
		}

		if p.HasDiverged {
			t.Error("HasDiverged = true, want false")
		}
	})
}
