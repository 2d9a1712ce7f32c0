//go:build unix

package keydir_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

// otherUserID is a user and group that owns nothing and has no name.
const otherUserID = 54321

func requireRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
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

func TestOwnDirectoryNeedsNoSwitch(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "not", "created")
	want := os.Geteuid()
	if err := keydir.CheckOwnerIfRoot(dir); err != nil {
		t.Errorf("CheckOwnerIfRoot() = %v, want nil", err)
	}

	if err := keydir.DropRootToOwner(dir); err != nil {
		t.Errorf("DropRootToOwner() = %v, want nil", err)
	}

	assertRunsAs(t, dir, want)
}

func TestRootWorksAsTheOwnerAndReturns(t *testing.T) {
	requireRoot(t)
	dir := t.TempDir()
	if err := os.Chown(dir, otherUserID, otherUserID); err != nil {
		t.Fatal(err)
	}

	assertRunsAs(t, dir, otherUserID)
	if got := os.Geteuid(); got != 0 {
		t.Errorf("user after RunAsOwner() = %d, want root", got)
	}
}

func assertRunsAs(t *testing.T, dir string, wantUserID int) {
	t.Helper()
	got := -1
	err := keydir.RunAsOwner(dir, func() error {
		got = os.Geteuid()
		return nil
	})
	if err != nil || got != wantUserID {
		t.Errorf("RunAsOwner() ran as user %d and returned %v, want user %d", got, err, wantUserID)
	}
}

// The operator pastes the suggested command into root's shell.
func TestSuggestedCommandIsQuoted(t *testing.T) {
	requireRoot(t)
	dir := t.TempDir()
	if err := os.Chown(dir, otherUserID, otherUserID); err != nil {
		t.Fatal(err)
	}

	originalArgs := os.Args
	defer func() { os.Args = originalArgs }()

	os.Args = []string{"hutong", "--name=上海", "it's; reboot"}
	const want = `-- hutong --name=上海 'it'\''s; reboot'`
	if err := keydir.CheckOwnerIfRoot(dir); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("CheckOwnerIfRoot() = %v, want an error with %q", err, want)
	}
}
