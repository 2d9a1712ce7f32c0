package consensus

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust/registry"
)

const newerFormatMessage = "format version is 4, but this program reads only version 3; install a newer release"

// A data directory of a later format is rejected with one line before anything is opened.
func TestNewerDataDirectoryIsRejected(t *testing.T) {
	cfg := newDiskConfig(t, consensustest.NewWorld(), filepath.Join(t.TempDir(), "node"))
	consensustest.Must(replica.ClaimDataDir(cfg))
	err := os.WriteFile(filepath.Join(cfg.Dir, "identity.json"), []byte(`{"unknown":1,"format":4}`), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	_, err = Open(cfg)
	if !errors.Is(err, ErrWrongDir) {
		t.Fatalf("Open(format 4) = %v, want ErrWrongDir", err)
	}

	if strings.Contains(err.Error(), "\n") {
		t.Errorf("Open(format 4) = %q, want a single line", err)
	}

	if want := newerFormatMessage; !strings.Contains(err.Error(), want) {
		t.Errorf("Open(format 4) = %q, want it to contain %q", err, want)
	}

	if files := consensustest.Must(os.ReadDir(cfg.Dir)); len(files) != 1 {
		t.Errorf("the directory has %v, want identity.json alone", files)
	}
}

func TestForcedRestoreLeavesANewerDataDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.waitForPublication()
		cfg := c.config(m)
		cfg.FS = vfs.NewMem()
		cfg.LogStore = raft.NewInmemStore()
		err := consensustest.Must(replica.ClaimDataDir(cfg)).
			UpdateIdentity(func(id *datadir.Identity) { id.Format = 4 })
		if err != nil {
			t.Fatal(err)
		}

		_, err = repair.Restore(cfg, bytes.NewReader(takeBackup(t, m)), repair.RestoreOptions{Force: true})
		if !errors.Is(err, datadir.ErrUnsupportedFormat) {
			t.Errorf("Restore(over format 4) = %v, want ErrUnsupportedFormat", err)
		}

		if _, err := datadir.ReadIdentity(cfg.FS, cfg.Dir); !errors.Is(err, datadir.ErrUnsupportedFormat) {
			t.Errorf("ReadIdentity() after the restore = %v, want the directory in place", err)
		}
	})
}

// Neither a backup of another format nor one with valid digests and an unreadable state may become
// a data directory.
func TestNewerBackupIsRejected(t *testing.T) {
	const formatVersionOffset = 15 // in a backup file; the current version is 3
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) { cfg.AuditRate = auditDisabled })
		c.publishInitialLists()
		m := c.waitForPublication()

		// Make the state unreadable.
		b := m.replica.Store().NewBatch()
		b.Delete(store.ListFactsKey(local))
		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}

		cfg := c.config(m)
		cfg.FS = vfs.NewMem()
		cfg.LogStore = raft.NewInmemStore()
		_, err := repair.Restore(cfg, bytes.NewReader(takeBackup(t, m)), repair.RestoreOptions{})
		if !errors.Is(err, backup.ErrInvalid) || !strings.Contains(err.Error(), "the version of hutong that wrote it") {
			t.Errorf("Restore() = %v, want ErrInvalid and a remedy", err)
		}

		newer := takeBackup(t, m)
		newer[formatVersionOffset] = 4
		_, err = repair.Restore(cfg, bytes.NewReader(newer), repair.RestoreOptions{})
		if !errors.Is(err, backup.ErrInvalid) || !strings.Contains(err.Error(), newerFormatMessage) {
			t.Errorf("Restore(format 4) = %v, want ErrInvalid, the format and a remedy", err)
		}

		older := takeBackup(t, m)
		older[formatVersionOffset] = 2
		_, err = repair.Restore(cfg, bytes.NewReader(older), repair.RestoreOptions{Force: true})
		if !errors.Is(err, backup.ErrInvalid) || !strings.Contains(err.Error(), "format version is 2, but") {
			t.Errorf("Restore(format 2) = %v, want ErrInvalid and the version", err)
		}

		if left := mustList(t, cfg.FS.List, ""); len(left) > 0 {
			t.Errorf("Restore() left %v, want nothing", left)
		}
	})
}

// The remedy for a lost cluster without a backup: it starts empty and takes its own log from other
// provinces.
func TestEmptyClusterFetchesItsOwnLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		c.revokeHandleInBatch("first", 1)
		peers := &fakePeers{}
		peers.copyPublishedData(t, c.waitForPublication())
		c.stop(c.nodes[0])

		empty := startClusterIn(t, c.world, 3, func(cfg *Config) { cfg.Federation = peers })
		m := empty.leader()
		if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		peers.connectTo(empty)

		// The unknown local head starts the recovery.
		_ = m.AcceptUpdate(t.Context(), registry.Update{Province: local, Head: peers.published.Head.Raw})
		empty.waitFor("the local log", func() bool { return logState(m, local) == peers.published.Head.Log })
		empty.waitForRecovery()
		receipt := empty.revokeHandleInBatch("second", 2)
		if receipt.Position != 1 {
			t.Errorf("position of the next batch = %d, want 1", receipt.Position)
		}

		nextHead := empty.waitForPublication().View().Provinces[local].Head
		if got := nextHead.Sequence; got <= peers.published.Head.Sequence {
			t.Errorf("sequence of the next head = %v, want more than %v", got, peers.published.Head.Sequence)
		}
	})
}
