//go:build unix

package keydir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

func TestWriteKeepsTheMode(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}

	if err := keydir.WriteFile(path, []byte("new")); err != nil {
		t.Fatal(err)
	}

	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("Write over a file of mode 0640 made %v, %v", info.Mode(), err)
	}
}

// Root must not create a file elsewhere through a link that the directory's owner has planted.
func TestLockDoesNotFollowALink(t *testing.T) {
	dir := t.TempDir()
	target := filepath.Join(t.TempDir(), "nologin")
	if err := os.Symlink(target, filepath.Join(dir, ".lock")); err != nil {
		t.Fatal(err)
	}

	if _, err := keydir.Lock(dir); err == nil {
		t.Error("Lock() = nil, want an error")
	}

	if keydir.Exists(target) {
		t.Error("Lock() created the target of the link")
	}
}
