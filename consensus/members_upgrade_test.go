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

const nextVersion = state.MaxClusterVersion + 1

func wantVersion(t *testing.T, c *cluster, want uint64) {
	t.Helper()
	c.settle()
	c.checkEqual()
	for _, m := range c.nodes {
		if v, err := m.Cluster().Versions(t.Context()); err != nil || v.InForce != want {
			t.Fatalf("%s: Versions() = %+v, %v, want %d in force", m.id, v, err, want)
		}
	}
}

func wantNewer(t *testing.T, err error) {
	t.Helper()
	if stop, ok := errors.AsType[*StopError](err); !ok || stop.Code != ExitUpgradeRequired {
		t.Fatalf("got %v, want exit code %d", err, ExitUpgradeRequired)
	}
}

// The clocks jump a day at a time. The nodes lead in turn.
func TestUpgradeInterruptedForAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		supports := map[string]uint64{}
		var days atomic.Int64
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.MaxClusterVersion = supports[cfg.NodeID]
			cfg.Clock = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
		})

		c.begin()
		install := func(m *node, version uint64) {
			c.stop(m)
			supports[m.id] = version
			c.start(m)
			wantVersion(t, c, 1)
		}

		install(c.nodes[0], nextVersion)
		for day := range uint64(7) {
			days.Add(1)
			time.Sleep(20 * time.Second)
			m := c.nodes[day%3]
			c.eventually("the leader of the day", func() bool {
				_ = m.Cluster().TransferLeader(ctx, m.id)
				return c.leader() == m
			})

			_, err := m.AppendBatch(
				ctx,
				c.world.Provinces[own].SignBatch(day+1, consensustest.Revocation(fmt.Sprint(day))),
			)
			if err != nil {
				t.Fatalf("day %d: %v", day, err)
			}

			wantCode(t, "FinalizeUpgrade() beside old nodes", m.Cluster().FinalizeUpgrade(ctx), trust.Behind)
			wantVersion(t, c, 1)
		}

		install(c.nodes[0], 0)
		for _, m := range c.nodes {
			install(m, nextVersion)
		}

		down := c.follower()
		c.stop(down)
		wantCode(t, "FinalizeUpgrade() with a node down", c.leader().Cluster().FinalizeUpgrade(ctx), trust.Behind)
		install(down, nextVersion)
		for range 2 {
			if err := c.follower().Cluster().FinalizeUpgrade(ctx); err != nil {
				t.Fatal(err)
			}

			wantVersion(t, c, nextVersion)
		}

		old := c.config(down)
		old.MaxClusterVersion = 0
		old.FS = vfs.NewMem()
		_, err := repair.Restore(old, bytes.NewReader(backupOf(t, down)), repair.RestoreOptions{})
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
		wantNewer(t, err)
	})
}

// An old build meets a newer version if it joins later, or is installed between the leader's poll
// and the commit.
func TestOldBuildInANewerCluster(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			supports := uint64(nextVersion)
			c := startCluster(t, 3, func(cfg *Config) { cfg.MaxClusterVersion = supports })
			c.begin()
			c.settle()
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

			supports = 0
			c.start(old)
			c.eventually("the old build to stop", func() bool { return old.replica.Supervisor().Failure() != nil })
			failure := old.replica.Supervisor().Failure()
			wantNewer(t, failure)
			if strings.Contains(failure.Error(), "restored state") != snapshot {
				t.Errorf("with snapshot %v it stopped for: %v", snapshot, failure)
			}

			c.stop(old)
			_, err := Open(c.config(old))
			wantNewer(t, err)
			supports = nextVersion
			c.start(old)
			wantVersion(t, c, nextVersion)
		})
	}
}
