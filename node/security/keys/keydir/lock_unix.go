//go:build unix

package keydir

import (
	"os"
	"syscall"
)

// noFollow prevents root from creating a file through a symbolic link that the directory's owner
// has planted.
const noFollow = syscall.O_NOFOLLOW

// lockFile waits for an exclusive lock, which is released when f is closed.
func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX) }
