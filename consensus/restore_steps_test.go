//go:build integration

package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// After any failed step and any crash, the node has the old state or the restored one, or does not
// start. Repeating the restore leaves the restored state.
func TestEachStepOfARestoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		c.push(1, "a")
		c.published()
		m := c.nodes[0]
		saved := backupOf(t, m)
		c.push(2, "b")
		c.stop(m)
		seen := map[string]int{}
		for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
			for k, hit := 1, "begin"; hit != ""; k++ {
				hit = ""
				old := m.fs.CrashClone(vfs.CrashCloneCfg{})
				cfg := c.config(m)
				n := 0
				cfg.FS = consensustest.NewFaultyFS(old, func(op consensustest.Op) consensustest.Fault {
					if strings.Contains(op.Path, "/state/") { // the tests of package store fail these
						return consensustest.NoFault
					}

					n++
					if n != k {
						return consensustest.NoFault
					}

					hit = fmt.Sprint(op, " ", fault)
					return fault
				})

				err := restoreBackup(cfg, saved)
				if hit == "" && err != nil {
					t.Errorf("Restore() = %v", err)
				}

				for _, percent := range []int{0, 100} {
					left := old.CrashClone(vfs.CrashCloneCfg{
						UnsyncedDataPercent: percent,
						RNG:                 rand.New(rand.NewPCG(1, 1)),
					})
					what := stateLeft(t, hit, c, m, left)
					seen[what]++
					if err == nil && what != "restored" {
						t.Errorf("%s: Restore() = no error, and after a crash the state is %s", hit, what)
					}

					if what != "refused" && !tier.Long {
						continue // the others are much alike
					}

					cfg.FS = left

					// After a restore that took effect, another is refused, because it would delete
					// the node's last own data.
					err := restoreBackup(cfg, saved)
					if err != nil &&
						(what != "restored" || !strings.Contains(err.Error(), "has already been restored")) {
						t.Errorf("%s, %s: Restore() again = %v", hit, what, err)
						continue
					}

					if what := stateLeft(t, hit, c, m, left); what != "restored" {
						t.Errorf("%s: after Restore() again the state is %s", hit, what)
					}
				}
			}
		}

		for _, what := range []string{"old", "restored", "refused"} {
			if seen[what] == 0 {
				t.Errorf("the states left were %v, want some that are %s", seen, what)
			}
		}

		time.Sleep(time.Minute)
	})
}

func restoreBackup(cfg Config, saved []byte) error {
	cfg.LogStore = raft.NewInmemStore()
	_, err := repair.Restore(cfg, bytes.NewReader(saved), repair.RestoreOptions{Force: true})
	return err
}

// stateLeft says which state a node would find.
func stateLeft(t *testing.T, what string, c *cluster, m *node, disk *vfs.MemFS) string {
	t.Helper()
	cfg := c.config(m)
	cfg.FS = disk
	cfg.LogStore = raft.NewInmemStore()
	if err := cfg.CheckAndSetDefaults(); err != nil {
		t.Fatal(err)
	}

	if _, err := disk.Stat("data/identity.json"); errors.Is(err, fs.ErrNotExist) {
		r, err := Open(cfg)
		if err == nil {
			r.Close()
		}

		if !errors.Is(err, ErrWrongDir) {
			t.Errorf("%s: Open() without a directory = %v, want ErrWrongDir", what, err)
		}

		return "refused"
	}

	dir, err := datadir.Claim(disk, cfg.Dir, cfg.Identity())
	if err != nil || !dir.Identity().Begun {
		t.Errorf("%s: the directory is %+v, %v, want one that Raft has run in", what, dir, err)
	}

	core := replica.New(cfg)
	defer core.Close(nil)

	err = core.OpenState()
	v := core.StateSource().View()
	if err != nil {
		t.Errorf("%s: the state: %v", what, err)
		return "broken"
	}

	switch size := v.Provinces[own].Log.Size; {
	case size == 2 && v.Recovery == nil:
		return "old"
	case size == 1 && v.Recovery != nil:
		return "restored"
	}

	return fmt.Sprintf("half of each: %d batches, unsettled: %v", v.Provinces[own].Log.Size, v.Recovery)
}
