package keydir

import (
	"os"

	"golang.org/x/sys/windows"
)

const noFollow = 0 // only administrators can make links

// lockFile waits for an exclusive lock, which is released when f is closed. It locks the first
// byte, which need not exist.
func lockFile(f *os.File) error {
	return windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK, 0, 1, 0, new(windows.Overlapped))
}
