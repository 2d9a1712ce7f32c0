package keydir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"
)

// Lock blocks until it has exclusive use of dir, so that concurrent commands never assign a number
// twice. The lock is released by unlock or when the process exits.
func Lock(dir string) (unlock func(), err error) {
	lock := flock.New(filepath.Join(dir, ".lock"), flock.SetFlag(os.O_CREATE|os.O_RDWR|noFollow))
	if err := lock.Lock(); err != nil {
		return nil, fmt.Errorf("locking directory %s: %w", dir, err)
	}

	return func() { _ = lock.Unlock() }, nil
}
