//go:build unix

package datadir

import (
	"fmt"
	"os"
)

// checkPrivate rejects a directory that other users can access, because the registry names peers
// and authorities.
func checkPrivate(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("checking the data directory: %w", err)
	}

	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return fmt.Errorf("%w: %s can be read by others (mode %04o); run chmod 0700 %s", ErrWrongDir, dir, mode, dir)
	}

	return nil
}
