package consensus

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/consensustest"
)

// takeBackup returns a backup of a node's state.
func takeBackup(t *testing.T, m *node) []byte {
	t.Helper()
	var file bytes.Buffer
	if _, err := m.WriteBackup(&file, nil); err != nil {
		t.Fatal(err)
	}

	return file.Bytes()
}

// A backup during writes is a consistent snapshot, and its label names the entry.
func TestBackupHoldsTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		province := c.world.Provinces[local]
		writeErr := make(chan error, 1)
		go func() {
			for n := range uint64(20) {
				batch := province.SignBatch(n+1, consensustest.Revocation(string(rune('a'+n))))
				_, err := m.AppendBatch(t.Context(), batch)
				if err != nil {
					writeErr <- err
					return
				}
			}

			writeErr <- nil
		}()

		for range 5 {
			file := takeBackup(t, m)
			label, view, err := backup.Inspect(bytes.NewReader(file), vfs.NewMem(), "inspected", nil)
			if err != nil {
				t.Fatal(err)
			}

			if view.AppliedIndex != label.Index {
				t.Errorf("the backup is at entry %d, but its label says %d", view.AppliedIndex, label.Index)
			}

			if label.Province != local {
				t.Errorf("label.Province = %v, want %v", label.Province, local)
			}

			if label.Node != m.id {
				t.Errorf("label.Node = %v, want %v", label.Node, m.id)
			}
		}

		if err := <-writeErr; err != nil {
			t.Fatal(err)
		}

		c.waitForReplication()
		_, view, err := backup.Inspect(bytes.NewReader(takeBackup(t, m)), vfs.NewMem(), "inspected", nil)
		if err != nil {
			t.Fatal(err)
		}

		got := view.Provinces[local].Log
		want := m.View().Provinces[local].Log
		if got != want {
			t.Errorf("log in the backup = %+v, want %+v", got, want)
		}

		if got.Size != 20 {
			t.Errorf("log size in the backup = %d, want 20", got.Size)
		}

		names := mustList(t, m.fs.List, "data/state")
		if slices.ContainsFunc(names, func(n string) bool { return len(n) > 6 && n[:6] == "backup" }) {
			t.Errorf("after the backups the folder of the state holds %q, want no copies", names)
		}
	})
}

func mustList(t *testing.T, list func(string) ([]string, error), dir string) []string {
	t.Helper()
	names, err := list(dir)
	if err != nil {
		t.Fatal(err)
	}

	return names
}

// Every changed, missing or added byte of a backup is detected.
func TestCorruptBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		file := takeBackup(t, c.leader())
		assertInvalid := func(what string, bad []byte) {
			t.Helper()
			if _, err := backup.Verify(bytes.NewReader(bad)); !errors.Is(err, backup.ErrInvalid) {
				t.Errorf("Verify(%s) = %v, want ErrInvalid", what, err)
			}
		}

		if _, err := backup.Verify(bytes.NewReader(file)); err != nil {
			t.Fatalf("Verify(as it is) = %v, want no error", err)
		}

		for at := 0; at < len(file); at += 1 + at/40 {
			bad := bytes.Clone(file)
			bad[at] ^= 0x10
			assertInvalid("a flipped bit", bad)
		}

		for _, size := range []int{0, 1, 16, 20, 100, 400, len(file) / 2, len(file) - 1} {
			assertInvalid("a part", file[:size])
		}

		assertInvalid("one byte more", append(bytes.Clone(file), 0))
		assertInvalid("a label without its archive", file[:bytes.Index(file, []byte("HUTONGSTATE"))])
		for _, at := range []int{len(file) / 3, len(file) - 5} {
			bad := bytes.Clone(file)
			bad[at] ^= 1
			_, _, err := backup.Inspect(bytes.NewReader(bad), vfs.NewMem(), "inspected", nil)
			if !errors.Is(err, backup.ErrInvalid) {
				t.Errorf("Inspect(byte %d changed) = %v, want ErrInvalid", at, err)
			}
		}
	})
}
