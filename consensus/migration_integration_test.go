//go:build integration

package consensus

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
)

// conversionSteps counts the commands of a conversion: one raises the version, and each of the four
// lists takes two.
const conversionSteps = 9

// A stepGate blocks each node just before it applies one step of the conversion.
type stepGate struct {
	step      int
	isReached atomic.Bool
	openCh    chan struct{}
}

func (g *stepGate) configure(cfg *Config) {
	stepCount := 0
	cfg.CommandFilter = func(command any) error {
		switch command.(type) {
		case *state.RaiseClusterVersion, *state.PutListBlocks, *state.ConvertTrustList:
			stepCount++
			if stepCount == g.step {
				g.isReached.Store(true)
				<-g.openCh
			}
		}

		return nil
	}
}

// kill stops the nodes as a power failure would, which keeps unsyncedPercent of their unsynced
// data. It calls unblock once their files are saved.
func (c *cluster) kill(nodes []*node, unsyncedPercent int, unblock func()) {
	synctest.Wait() // so that the states and logs are those of one moment

	disks := map[*node]*vfs.MemFS{}
	logs := map[*node]*raft.InmemStore{}
	for _, m := range nodes {
		rng := rand.New(rand.NewPCG(1, 1))
		disks[m] = m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent, RNG: rng})
		logs[m] = copyLogs(m.logs)
		c.disconnect(m)
	}

	unblock()
	for _, m := range nodes {
		c.stop(m)
		m.fs = disks[m]
		m.logs = logs[m]
	}
}

func TestKillDuringConversion(t *testing.T) {
	for _, victims := range []string{"the leader", "all nodes"} {
		for step := 1; step <= conversionSteps; step++ {
			t.Run(fmt.Sprint(victims, " at step ", step), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					gate := &stepGate{step: step, openCh: make(chan struct{})}
					c := startVersionOneCluster(t, 3)
					c.upgrade(gate.configure)
					leader := c.leader()
					nodes := c.nodes
					if victims == "the leader" {
						nodes = []*node{leader}
					}

					c.waitFor("the step", gate.isReached.Load)
					c.kill(nodes, 50*(step%3), func() { close(gate.openCh) })

					time.Sleep(5 * time.Second) // any remaining nodes continue
					for _, m := range nodes {
						c.start(m)
					}

					c.revokeHandleInBatch("during the conversion", 1)
					c.assertConverted()
				})
			})
		}
	}
}

// A backup of cluster version 1 is converted after the restore.
func TestBackupWithLegacyLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 1)
		saved := takeBackup(t, c.waitForPublication())
		c.stop(c.nodes[0])

		c.cluster = c.startFromBackup(1, saved, repair.RestoreOptions{NoOtherProvince: true}, nil)
		c.waitForRecovery()
		c.assertConverted()
	})
}

// After a key compromise, the pinned list is put back in force from its converted form.
func TestConvertedListIsPinned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 1)
		pinnedHead := c.leader().View().Provinces[foreign].Head
		c.commitLegacyList(foreign)
		c.upgrade(nil)
		c.assertConverted()

		next := c.signCompromiseNotice(pinnedHead)
		consensustest.Must(0, c.leader().AcceptNationalLists(t.Context(), [][]byte{next.Raw}))
		if got := c.leader().View().Provinces[foreign].List.Digest; got != pinnedHead.TrustList.Digest {
			t.Errorf("the list in force = %s, want the pinned list %s", got, pinnedHead.TrustList.Digest)
		}

		c.assertConverted()
	})
}

// A node that misses a block exits. The new node that replaces it gets the whole list.
func TestNodeWithAMissingBlockIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var exitCode atomic.Int64
		c := startCluster(t, 3, func(cfg *Config) {
			allowMemberChanges(cfg)
			cfg.Exit = func(code int) { exitCode.Store(int64(code)) }
		})

		c.publishInitialLists()
		c.waitForReplication()
		bad := c.follower()
		p := bad.View().Provinces[local]
		corruptStoredValue(t, bad, lastBlockKey(t, bad, local, p.List.Digest), deleteKey)
		if p.Anchor("police") != nil || p.List.CorruptionErr() == nil {
			t.Fatal("the list without its block still yields an anchor")
		}

		c.waitFor("the exit", func() bool { return exitCode.Load() == ExitCorruptState })
		c.stop(bad)

		leader := c.leader()
		consensustest.Must(0, leader.Cluster().Remove(t.Context(), bad.id, noForce))
		replacement, request := c.newJoiningNode("n4")
		consensustest.Must(0, leader.Cluster().Join(t.Context(), c.addJoinToken(leader, 1, time.Hour), request))
		c.startJoiningNode(replacement)
		c.assertStatesEqual()
		if replacement.View().Provinces[local].Anchor("police") == nil {
			t.Error("the new node cannot read the list")
		}
	})
}
