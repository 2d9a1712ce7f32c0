//go:build unix

package keyfile

import (
	"fmt"
	"io/fs"
	"os"
)

func checkPrivate(f *os.File, info fs.FileInfo) error {
	if perm := info.Mode().Perm(); perm&0o077 != 0 && !isMountedForGroup(info, os.Getegid()) {
		return fmt.Errorf("opening key file %s with mode %04o: %w; run chmod 600 %s",
			f.Name(), perm, ErrExposed, f.Name())
	}

	return nil
}
