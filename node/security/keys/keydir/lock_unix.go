//go:build unix

package keydir

import (
	"os"
	"syscall"
)

// lockFile waits for an exclusive lock, which ends when f is closed.
func lockFile(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX) }
