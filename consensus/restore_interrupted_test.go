package consensus

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
)

// A crash between the two renames of a restore leaves no data directory. The node must not
// bootstrap a rival cluster. Repeating the restore works.
func TestInterruptedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("a", 1)
		c.waitForPublication()
		saved := takeBackup(t, c.nodes[0])
		m := c.nodes[0]
		c.stop(m)
		cfg := c.config(m)
		renames := 0
		cfg.FS = consensustest.NewFaultyFS(m.fs, func(op consensustest.Op) consensustest.Fault {
			if op.Kind == "rename" && (op.Path == "data.before-restore" || op.Path == "data") {
				renames++
			}

			if renames == 2 {
				return consensustest.FailBefore // and so does everything that follows
			}

			return consensustest.NoFault
		})

		resetLogStore := func() { cfg.LogStore = raft.NewInmemStore() }
		resetLogStore()
		_, err := repair.Restore(cfg, bytes.NewReader(saved), repair.RestoreOptions{Force: true})
		if !errors.Is(err, consensustest.ErrInjected) {
			t.Fatalf("Restore() = %v, want ErrInjected", err)
		}

		if renames != 2 {
			t.Fatalf("number of renames = %d, want 2", renames)
		}

		cfg.FS = m.fs
		resetLogStore()
		if r, err := Open(cfg); !errors.Is(err, ErrWrongDir) {
			if err == nil {
				r.Close()
			}

			t.Fatalf("Open() after a restore that was cut off = %v, want ErrWrongDir", err)
		}

		resetLogStore()
		if _, err := repair.Restore(cfg, bytes.NewReader(saved), repair.RestoreOptions{Force: true}); err != nil {
			t.Fatal(err)
		}

		m.fs = cfg.FS.(*vfs.MemFS)
		m.logs = cfg.LogStore.(*raft.InmemStore)
		c.start(m)
		c.leader() // waits for the election
		if got := m.View().Provinces[local].Log.Size; got != 1 {
			t.Errorf("log size after the second restore = %d, want 1", got)
		}
	})
}
