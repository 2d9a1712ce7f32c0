package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestCopyDirLinksOnlyTables(t *testing.T) {
	for name, want := range map[string]bool{"000001.sst": true, "000002.log": false} {
		from := t.TempDir()
		if err := os.WriteFile(filepath.Join(from, name), []byte("data"), 0o600); err != nil {
			t.Fatal(err)
		}

		to := filepath.Join(t.TempDir(), "copy")
		if err := CopyDir(DiskFS, from, to, nil); err != nil {
			t.Fatal(err)
		}

		original, originalErr := os.Stat(filepath.Join(from, name))
		copied, copiedErr := os.Stat(filepath.Join(to, name))
		if err := errors.Join(originalErr, copiedErr); err != nil {
			t.Fatal(err)
		}

		if got := os.SameFile(original, copied); got != want {
			t.Errorf("%s is linked: %t, want %t", name, got, want)
		}
	}
}
