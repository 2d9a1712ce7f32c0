// Package atomicfile replaces files atomically. A reader sees the old or the new content, even after a crash.
package atomicfile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// Replace writes data to path. An existing file keeps its owner and mode; a new one gets mode 0600. On Windows, both become private.
//
// Replace first calls read on a temporary file in the same directory. read must parse it as the file's consumer does, so that the
// consumer's limits also bind the writer. If read fails, the file is unchanged.
func Replace(path string, data []byte, read func(path string) error) error {
	dir := filepath.Dir(path)
	tmp, err := osfile.CreateTemp(dir, "."+filepath.Base(path)+".") // mode 0600
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	defer os.Remove(tmp.Name()) // no effect after the rename
	_, err = tmp.Write(data)
	if err := cmp.Or(err, keepOwner(tmp, path), tmp.Sync(), tmp.Close()); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	if err := read(tmp.Name()); err != nil {
		return fmt.Errorf("writing %s: nothing was changed, because the new content would be unreadable: %w", path, err)
	}
	if err = os.Rename(tmp.Name(), path); err == nil {
		err = SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error { return osfile.SyncDir(dir) }
