//go:build unix

package keyfile

import (
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"
)

// A group-readable key file is accepted only if root owns it and has made it read-only for the
// reader's own group, as in a mounted Kubernetes secret.
func TestMountedSecrets(t *testing.T) {
	for _, c := range []struct {
		mode     fs.FileMode
		uid, gid uint32
		reader   int
		want     bool
	}{
		{0o440, 0, 7, 7, true},
		{0o444, 0, 7, 7, false},
		{0o460, 0, 7, 7, false},
		{0o440, 7, 7, 7, false},
		{0o440, 0, 8, 7, false},
		{0o440, 0, 0, 0, false},
	} {
		info, err := fstest.MapFS{"key": {Mode: c.mode, Sys: &syscall.Stat_t{Uid: c.uid, Gid: c.gid}}}.Stat("key")
		if err != nil {
			t.Fatal(err)
		}

		if got := isMountedForGroup(info, c.reader); got != c.want {
			t.Errorf("isMountedForGroup(%+v) = %v, want %v", c, got, c.want)
		}
	}
}
