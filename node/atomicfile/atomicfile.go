// Package atomicfile replaces files that people and commands write and that nodes read.
//
// It promises that who reads such a file sees the old content or the new one, also after a crash, and that no content takes
// the place of another before the file's own reader has taken it: a limit of the reader holds for the writer, too.
package atomicfile

import (
	"fmt"
	"os"
	"path/filepath"
)

// Replace gives the file at path new content, or makes it with mode 0600. Owner and mode of a file that is there stay as
// they are. Before that, read gets the path of a file in the same folder with the new content, and has to read it as whoever uses the
// file does: where it fails, nothing has changed.
func Replace(path string, data []byte, read func(path string) error) error {
	dir := filepath.Dir(path)
	tmp, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	defer os.Remove(tmp.Name()) // no longer there after the rename
	_, err = tmp.Write(data)
	if err == nil {
		err = keepOwner(tmp, path)
	}
	if err == nil {
		err = tmp.Sync()
	}
	if cerr := tmp.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	if err := read(tmp.Name()); err != nil {
		return fmt.Errorf("writing %s: nothing was changed, for it could not be read afterwards: %w", path, err)
	}
	if err = os.Rename(tmp.Name(), path); err == nil {
		err = SyncFolder(dir)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

// SyncFolder makes the names in a folder durable.
func SyncFolder(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
