//go:build unix && e2e

package keydir_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// otherUserID is a user and group that owns nothing and has no name.
const otherUserID = 54321

func requireRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		tier.SkipOrFail(t, "root, to give files away")
	}
}

func TestWriteKeepsTheOwner(t *testing.T) {
	requireRoot(t)
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	if err := os.Chown(path, otherUserID, otherUserID); err != nil {
		t.Fatal(err)
	}

	if err := keydir.WriteFile(path, []byte("new")); err != nil {
		t.Fatal(err)
	}

	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}

	stat := info.Sys().(*syscall.Stat_t)
	if stat.Uid != otherUserID || stat.Gid != otherUserID {
		t.Errorf("owner = %d:%d, want %d for both", stat.Uid, stat.Gid, otherUserID)
	}

	if info.Mode().Perm() != 0o600 {
		t.Errorf("mode = %v, want 0600", info.Mode())
	}
}

func TestRootIsRefusedInAnotherUsersDirectory(t *testing.T) {
	requireRoot(t)
	own := t.TempDir()
	others := t.TempDir()
	if err := os.Chown(others, otherUserID, otherUserID); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		dir     string
		refused bool
	}{
		{own, false},
		{filepath.Join(own, "a", "b"), false},
		{others, true},
		{filepath.Join(others, "a", "b"), true},
	} {
		err := keydir.CheckOwnerIfRoot(test.dir)
		if (err != nil) != test.refused || (err != nil && !strings.Contains(err.Error(), "runuser -u 54321 --")) {
			t.Errorf("CheckOwnerIfRoot(%s) = %v, want refused: %v", test.dir, err, test.refused)
		}
	}
}
