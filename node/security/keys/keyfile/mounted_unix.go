//go:build unix

package keyfile

import (
	"io/fs"
	"syscall"
)

// isMountedForGroup reports whether root has made a file read-only for one unprivileged group.
// Kubernetes mounts Secrets that way, and cannot give them to the pod's user.
func isMountedForGroup(info fs.FileInfo, gid int) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && info.Mode().Perm() == 0o440 && s.Uid == 0 && gid != 0 && int(s.Gid) == gid
}
