//go:build integration

package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// Values for Config.MaxClusterVersion.
const (
	thisBuild   = 0 // the default
	nextVersion = state.MaxClusterVersion + 1
)

func assertClusterVersion(t *testing.T, c *cluster, want uint64) {
	t.Helper()
	c.waitForReplication()
	c.assertStatesEqual()
	for _, m := range c.nodes {
		if v, err := m.Cluster().Versions(t.Context()); err != nil || v.InForce != want {
			t.Fatalf("%s: Versions() = %+v, %v, want %d in force", m.id, v, err, want)
		}
	}
}

func assertUpgradeRequired(t *testing.T, err error) {
	t.Helper()
	if stop, ok := errors.AsType[*StopError](err); !ok || stop.Code != ExitUpgradeRequired {
		t.Fatalf("got %v, want exit code %d", err, ExitUpgradeRequired)
	}
}

// A cluster with mixed builds keeps working for a week, whichever node leads. The upgrade can be
// finalized only when all nodes run the new build. An old build then rejects the cluster's data.
func TestUpgradeInterruptedForAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		maxVersion := map[string]uint64{}
		var days atomic.Int64
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.MaxClusterVersion = maxVersion[cfg.NodeID]
			cfg.Clock = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
		})

		c.publishInitialLists()
		restartWithMaxVersion := func(m *node, version uint64) {
			c.stop(m)
			maxVersion[m.id] = version
			c.start(m)
			assertClusterVersion(t, c, state.MaxClusterVersion)
		}

		restartWithMaxVersion(c.nodes[0], nextVersion)
		for day := range uint64(7) {
			days.Add(1)
			time.Sleep(20 * time.Second)
			m := c.nodes[day%3]
			c.waitFor("the leader of the day", func() bool {
				_ = m.Cluster().TransferLeader(ctx, m.id)
				return c.leader() == m
			})

			batch := c.world.Provinces[local].SignBatch(day+1, consensustest.Revocation(fmt.Sprint(day)))
			_, err := m.AppendBatch(ctx, batch)
			if err != nil {
				t.Fatalf("day %d: %v", day, err)
			}

			assertRefused(t, "FinalizeUpgrade() beside old nodes", m.Cluster().FinalizeUpgrade(ctx), trust.Behind)
			assertClusterVersion(t, c, state.MaxClusterVersion)
		}

		restartWithMaxVersion(c.nodes[0], thisBuild)
		for _, m := range c.nodes {
			restartWithMaxVersion(m, nextVersion)
		}

		down := c.follower()
		c.stop(down)
		assertRefused(t, "FinalizeUpgrade() with a node down", c.leader().Cluster().FinalizeUpgrade(ctx), trust.Behind)
		restartWithMaxVersion(down, nextVersion)
		for range 2 {
			if err := c.follower().Cluster().FinalizeUpgrade(ctx); err != nil {
				t.Fatal(err)
			}

			assertClusterVersion(t, c, nextVersion)
		}

		old := c.config(down)
		old.MaxClusterVersion = thisBuild
		old.FS = vfs.NewMem()
		_, err := repair.Restore(old, bytes.NewReader(takeBackup(t, down)), repair.RestoreOptions{})
		if !errors.Is(err, state.ErrNeedsNewerRelease) {
			t.Errorf("Restore() by an old build = %v, want %v", err, state.ErrNeedsNewerRelease)
		}

		err = errors.Join(
			old.FS.MkdirAll(old.Dir, 0o700),
			store.WriteFile(old.FS, old.Dir, "identity.json", []byte(`{"clusterVersion":999,"unknown":1}`)),
		)
		if err != nil {
			t.Fatal(err)
		}

		_, err = Open(old)
		assertUpgradeRequired(t, err)
	})
}

// An old build stops when it receives a newer cluster version, by log or by snapshot. That happens
// if it joins later, or is installed between the leader's poll and the commit.
func TestOldBuildInANewerCluster(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			maxVersion := uint64(thisBuild)
			c := startCluster(t, 3, func(cfg *Config) { cfg.MaxClusterVersion = maxVersion })
			c.publishInitialLists()
			maxVersion = nextVersion
			c.restartEach()
			old := c.follower()
			leader := c.leader()
			c.stop(old)
			raiseVersion := &state.RaiseClusterVersion{Version: nextVersion}
			if _, err := leader.leader.Proposer.Commit(t.Context(), raiseVersion); err != nil {
				t.Fatal(err)
			}

			r := leader.replica.Raft()
			if snapshot {
				cfg := r.ReloadableConfig()
				cfg.TrailingLogs = 0
				if err := errors.Join(r.ReloadConfig(cfg), r.Snapshot().Error()); err != nil {
					t.Fatal(err)
				}
			}

			maxVersion = thisBuild
			c.start(old)
			c.waitFor("the old build to stop", func() bool { return old.replica.Supervisor().Failure() != nil })
			failure := old.replica.Supervisor().Failure()
			assertUpgradeRequired(t, failure)
			if strings.Contains(failure.Error(), "restored state") != snapshot {
				t.Errorf("with snapshot %v it stopped for: %v", snapshot, failure)
			}

			c.stop(old)
			_, err := Open(c.config(old))
			assertUpgradeRequired(t, err)
			maxVersion = nextVersion
			c.start(old)
			assertClusterVersion(t, c, nextVersion)
		})
	}
}
