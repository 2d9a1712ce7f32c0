package osfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

func TestCreatedFilesAreNewAndPrivate(t *testing.T) {
	dir, err := osfile.MkdirTemp("osfile-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)

	f, err := osfile.CreateTemp(dir, "key.")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	if _, err := osfile.Create(f.Name()); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Create(existing file) = %v, want ErrExist", err)
	}

	if err := osfile.SyncDir(dir); err != nil {
		t.Errorf("SyncDir = %v", err)
	}

	if err := osfile.SyncDir(filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("SyncDir(missing) = %v, want ErrNotExist", err)
	}

	for _, path := range []string{dir, f.Name()} {
		if info, err := os.Stat(path); err != nil {
			t.Error(err)
		} else if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v, want a private one", path, info.Mode())
		}
	}
}
