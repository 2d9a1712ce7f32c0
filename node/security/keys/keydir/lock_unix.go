//go:build unix

package keydir

import (
	"os"
	"syscall"
)

// noFollow keeps root from creating a file at the end of a link that the directory's owner has laid.
const noFollow = syscall.O_NOFOLLOW

// lockFile waits for an exclusive lock, which ends when f is closed.
func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX) }
