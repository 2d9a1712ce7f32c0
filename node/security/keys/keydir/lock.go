package keydir

import (
	"fmt"
	"os"
	"path/filepath"
)

// Lock blocks until it has exclusive use of dir, so that concurrent commands never assign a number
// twice. The lock is released by unlock or when the process exits.
func Lock(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, ".lock"), os.O_CREATE|os.O_RDWR|noFollow, 0o600)
	if err != nil {
		return nil, fmt.Errorf("locking directory %s: %w", dir, err)
	}

	if err := lockFile(f); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("locking directory %s: %w", dir, err)
	}

	return func() { _ = f.Close() }, nil
}
