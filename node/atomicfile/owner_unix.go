//go:build unix

package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// keepOwner gives f the owner, the group and the mode of the file at path, if there is one: when root replaces a file, the
// service that reads it still can.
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
	from, to := now.Sys().(*syscall.Stat_t), was.Sys().(*syscall.Stat_t)
	if from.Uid != to.Uid || from.Gid != to.Gid {
		if err := f.Chown(int(to.Uid), int(to.Gid)); err != nil {
			return err
		}
	}
	return f.Chmod(was.Mode().Perm())
}
