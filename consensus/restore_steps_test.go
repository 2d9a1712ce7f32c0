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

// A backup with one batch is restored over a node with two. Each disk operation fails in turn, and
// the power is then lost. The node must have both batches ("old"), have the backup's ("restored"),
// or not start ("refused"). Repeating the restore leaves the restored state.
func TestEachStepOfARestoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("a", 1)
		c.waitForPublication()
		m := c.nodes[0]
		saved := takeBackup(t, m)
		c.revokeHandleInBatch("b", 2)
		c.stop(m)
		stateCounts := map[string]int{}
		for _, fault := range []consensustest.Fault{consensustest.FailBefore, consensustest.FailAfter} {
			for k, failedStep := 1, "begin"; failedStep != ""; k++ {
				failedStep = ""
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

					failedStep = fmt.Sprint(op, " ", fault)
					return fault
				})

				err := restoreBackup(cfg, saved)
				if failedStep == "" && err != nil {
					t.Errorf("Restore() = %v", err)
				}

				for _, percent := range []int{0, 100} {
					crashedFS := old.CrashClone(vfs.CrashCloneCfg{
						UnsyncedDataPercent: percent,
						RNG:                 rand.New(rand.NewPCG(1, 1)),
					})
					what := classifyState(t, failedStep, c, m, crashedFS)
					stateCounts[what]++
					if err == nil && what != "restored" {
						t.Errorf("%s: Restore() = no error, and after a crash the state is %s", failedStep, what)
					}

					if what != "refused" && !tier.Long {
						continue // the others are much alike
					}

					cfg.FS = crashedFS

					// After a restore that took effect, another is refused, because it would delete
					// the node's last own data.
					err := restoreBackup(cfg, saved)
					if err != nil &&
						(what != "restored" || !strings.Contains(err.Error(), "has already been restored")) {
						t.Errorf("%s, %s: Restore() again = %v", failedStep, what, err)
						continue
					}

					if what := classifyState(t, failedStep, c, m, crashedFS); what != "restored" {
						t.Errorf("%s: after Restore() again the state is %s", failedStep, what)
					}
				}
			}
		}

		for _, what := range []string{"old", "restored", "refused"} {
			if stateCounts[what] == 0 {
				t.Errorf("the states left were %v, want some that are %s", stateCounts, what)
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

// classifyState says which state a node would find.
func classifyState(t *testing.T, what string, c *cluster, m *node, disk *vfs.MemFS) string {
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

	switch size := v.Provinces[local].Log.Size; {
	case size == 2 && v.Recovery == nil:
		return "old"
	case size == 1 && v.Recovery != nil:
		return "restored"
	}

	return fmt.Sprintf("half of each: %d batches, recovery: %v", v.Provinces[local].Log.Size, v.Recovery)
}
