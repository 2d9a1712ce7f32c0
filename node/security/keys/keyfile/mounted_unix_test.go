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
		mode      fs.FileMode
		uid, gid  uint32
		readerGID int
		want      bool
	}{
		{mode: 0o440, uid: 0, gid: 7, readerGID: 7, want: true},
		{mode: 0o444, uid: 0, gid: 7, readerGID: 7, want: false},
		{mode: 0o460, uid: 0, gid: 7, readerGID: 7, want: false},
		{mode: 0o440, uid: 7, gid: 7, readerGID: 7, want: false},
		{mode: 0o440, uid: 0, gid: 8, readerGID: 7, want: false},
		{mode: 0o440, uid: 0, gid: 0, readerGID: 0, want: false},
	} {
		info, err := fstest.MapFS{"key": {Mode: c.mode, Sys: &syscall.Stat_t{Uid: c.uid, Gid: c.gid}}}.Stat("key")
		if err != nil {
			t.Fatal(err)
		}

		if got := isMountedForGroup(info, c.readerGID); got != c.want {
			t.Errorf("isMountedForGroup(%+v) = %v, want %v", c, got, c.want)
		}
	}
}
