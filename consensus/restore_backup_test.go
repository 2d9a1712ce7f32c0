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

// backupOf returns a backup of a node's state.
func backupOf(t *testing.T, m *node) []byte {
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
		c := startCluster(t, 1, nil)
		c.begin()
		m := c.leader()
		own := c.world.Provinces[consensustest.LocalProvince]
		writing := make(chan error, 1)
		go func() {
			for n := range uint64(20) {
				_, err := m.AppendBatch(t.Context(), own.SignBatch(n+1, consensustest.Revocation(string(rune('a'+n)))))
				if err != nil {
					writing <- err
					return
				}
			}

			writing <- nil
		}()

		for range 5 {
			file := backupOf(t, m)
			label, view, err := backup.Inspect(bytes.NewReader(file), vfs.NewMem(), "inspected", nil)
			if err != nil {
				t.Fatal(err)
			}

			if view.AppliedIndex != label.Index {
				t.Errorf("the backup is at entry %d, but its label says %d", view.AppliedIndex, label.Index)
			}

			if label.Province != consensustest.LocalProvince {
				t.Errorf("label.Province = %v, want %v", label.Province, consensustest.LocalProvince)
			}

			if label.Node != m.id {
				t.Errorf("label.Node = %v, want %v", label.Node, m.id)
			}
		}

		if err := <-writing; err != nil {
			t.Fatal(err)
		}

		c.settle()
		_, view, err := backup.Inspect(bytes.NewReader(backupOf(t, m)), vfs.NewMem(), "inspected", nil)
		if err != nil {
			t.Fatal(err)
		}

		got := view.Provinces[consensustest.LocalProvince].Log
		want := m.View().Provinces[consensustest.LocalProvince].Log
		if got != want {
			t.Errorf("log in the backup = %+v, want %+v", got, want)
		}

		if got.Size != 20 {
			t.Errorf("log size in the backup = %d, want 20", got.Size)
		}

		names := must(t, m.fs.List, "data/state")
		if slices.ContainsFunc(names, func(n string) bool { return len(n) > 6 && n[:6] == "backup" }) {
			t.Errorf("after the backups the folder of the state holds %q, want no copies", names)
		}
	})
}

func must(t *testing.T, list func(string) ([]string, error), dir string) []string {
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
		c := startCluster(t, 1, nil)
		c.begin()
		file := backupOf(t, c.leader())
		check := func(what string, bad []byte) {
			t.Helper()
			if _, err := backup.Verify(bytes.NewReader(bad)); !errors.Is(err, backup.ErrInvalid) {
				t.Errorf("VerifyBackup(%s) = %v, want ErrNotBackup", what, err)
			}
		}

		if _, err := backup.Verify(bytes.NewReader(file)); err != nil {
			t.Fatalf("VerifyBackup(as it is) = %v, want no error", err)
		}

		for at := 0; at < len(file); at += 1 + at/40 {
			bad := bytes.Clone(file)
			bad[at] ^= 0x10
			check("a flipped bit", bad)
		}

		for _, size := range []int{0, 1, 16, 20, 100, 400, len(file) / 2, len(file) - 1} {
			check("a part", file[:size])
		}

		check("one byte more", append(bytes.Clone(file), 0))
		check("a label without its archive", file[:bytes.Index(file, []byte("HUTONGSTATE"))])
		for _, at := range []int{len(file) / 3, len(file) - 5} {
			bad := bytes.Clone(file)
			bad[at] ^= 1
			_, _, err := backup.Inspect(bytes.NewReader(bad), vfs.NewMem(), "inspected", nil)
			if !errors.Is(err, backup.ErrInvalid) {
				t.Errorf("InspectBackup(byte %d changed) = %v, want ErrNotBackup", at, err)
			}
		}
	})
}
