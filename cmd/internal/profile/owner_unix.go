//go:build unix

package profile

import (
	"os"
	"syscall"
)

// othersCanWrite reports whether anyone except the current user and root can change the file.
func othersCanWrite(info os.FileInfo) bool {
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	return (owner != os.Geteuid() && owner != 0) || info.Mode().Perm()&0o022 != 0
}

// OthersCanRead reports whether a file's mode lets users other than its owner read it.
func OthersCanRead(info os.FileInfo) bool { return info.Mode().Perm()&0o044 != 0 }
