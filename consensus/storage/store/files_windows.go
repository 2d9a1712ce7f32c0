package store

import (
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// fileLimit returns how many handles Windows allows a process.
func fileLimit() uint64 { return 1 << 24 }

// Open returns a file that can be synced, as on Unix. Recording the checksums for a snapshot needs
// that.
func (fs privateFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}

	return readOnlyFile{f, name}, nil
}

type readOnlyFile struct {
	vfs.File
	name string
}

// Sync opens the file again, because Windows flushes only a handle with write access.
func (f readOnlyFile) Sync() error {
	w, err := os.OpenFile(f.name, os.O_WRONLY, fileMode)
	if err != nil {
		return err
	}

	return errors.Join(w.Sync(), w.Close())
}
