//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// copyOwnerAndMode copies owner, group and mode to f from the file at path, if it exists. A service
// can then read a file that root replaced.
func copyOwnerAndMode(f *os.File, path string) error {
	oldInfo, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	newInfo, err := f.Stat()
	if err != nil {
		return err
	}

	newStat := newInfo.Sys().(*syscall.Stat_t)
	oldStat := oldInfo.Sys().(*syscall.Stat_t)
	if newStat.Uid != oldStat.Uid || newStat.Gid != oldStat.Gid {
		if err := f.Chown(int(oldStat.Uid), int(oldStat.Gid)); err != nil {
			return err
		}
	}

	return f.Chmod(oldInfo.Mode().Perm())
}
