//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// keepOwner copies owner, group and mode to f from the file at path, if it exists. A service can
// then read a file that root replaced.
func keepOwner(f *os.File, path string) error {
	was, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	now, err := f.Stat()
	if err != nil {
		return err
	}

	from := now.Sys().(*syscall.Stat_t)
	to := was.Sys().(*syscall.Stat_t)
	if from.Uid != to.Uid || from.Gid != to.Gid {
		if err := f.Chown(int(to.Uid), int(to.Gid)); err != nil {
			return err
		}
	}

	return f.Chmod(was.Mode().Perm())
}
