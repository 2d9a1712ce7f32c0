package datadir

import (
	"errors"
	"fmt"
	"os"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// checkPrivate rejects a directory that other users can access, because the registry names peers
// and authorities.
func checkPrivate(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("checking the data directory: %w", err)
	}
	defer d.Close()

	err = osfile.CheckACL(d)
	if errors.Is(err, osfile.ErrNotPrivate) {
		return fmt.Errorf("%w: %s: %w", ErrWrongDir, dir, err)
	} else if err != nil {
		return fmt.Errorf("checking the data directory: %w", err)
	}

	return nil
}
