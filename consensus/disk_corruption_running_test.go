//go:build integration

package consensus

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// If a table is corrupt under a running node, a read returns the truth or an error, never a false
// absence. The process exits with the code and remedy for corrupt files.
func TestCorruptionUnderARunningNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batches = 60
		faults := newDiskFaults()
		c := startCluster(t, 1, func(cfg *Config) {
			faults.configure(cfg)
			cfg.AuditRate = auditDisabled
		})

		c.publishInitialLists()
		m := c.leader()
		for number := range uint64(batches) {
			c.revokeHandleInBatch(fmt.Sprint(number), number+1)
		}

		c.waitForPublication()
		c.stop(m) // reopening flushes the memtable to a table
		c.start(m)
		c.leader() // waits for the election
		tables := 0
		for _, path := range listFilesRecursively(t, m.fs, "data/state") {
			if strings.HasSuffix(path, ".sst") {
				tables++
				corruptFileInPlace(t, m.fs, path)
			}
		}

		if tables == 0 {
			t.Fatal("there is no table to corrupt")
		}

		tx := m.ReadTx()
		failed := 0
		for number := range uint64(batches) {
			e := consensustest.Revocation(fmt.Sprint(number))
			got, err := tx.Events(local, anyAuthority, e.Kind, e.Subject)
			switch {
			case err != nil:
				failed++
			case len(got) != 1:
				t.Errorf("Events(of batch %d) = %d events and no error, want one or an error", number, len(got))
			}
		}

		tx.Close()
		if failed == 0 {
			t.Error("no reading failed: the test shows nothing")
		}

		c.waitFor("the process to exit", func() bool { return faults.exitCode(m.id) != 0 })
		err := m.replica.Supervisor().Failure()
		if got := faults.exitCode(m.id); got != ExitCorruptState {
			t.Errorf("exit code = %v, want %v", got, ExitCorruptState)
		}

		if _, ok := errors.AsType[*StopError](err); !ok {
			t.Fatalf("Failure() = %v, want a StopError", err)
		}

		if want := ".sst"; !strings.Contains(err.Error(), want) {
			t.Errorf("Failure() = %q, want it to contain %q", err, want)
		}
	})
}

// corruptFileInPlace corrupts an open file in place.
func corruptFileInPlace(t *testing.T, fs vfs.FS, path string) {
	t.Helper()
	content := readFile(t, fs, path)
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	for at := 16; at < len(content); at += 64 {
		if _, err := f.WriteAt([]byte{content[at] ^ 0x55}, int64(at)); err != nil {
			t.Fatal(err)
		}
	}
}
