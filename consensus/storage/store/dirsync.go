package store

import (
	"fmt"
	"runtime"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// dirSyncFS calls onFatal when syncing a directory fails. Pebble would panic on an arbitrary
// goroutine, and the process would exit without the exit code and the advice for a bad disk.
type dirSyncFS struct {
	vfs.FS
	onFatal func(error)
}

// OpenDir implements vfs.FS.
func (fs dirSyncFS) OpenDir(name string) (vfs.File, error) {
	f, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}

	return dirSyncFile{f, name, fs.onFatal}, nil
}

// Unwrap implements vfs.FS.
func (fs dirSyncFS) Unwrap() vfs.FS { return fs.FS }

type dirSyncFile struct {
	vfs.File
	name    string
	onFatal func(error)
}

// Sync implements vfs.File.
func (f dirSyncFile) Sync() error {
	if err := f.File.Sync(); err != nil {
		f.onFatal(fmt.Errorf("syncing the state directory %s: %w", f.name, err))
		runtime.Goexit()
	}

	return nil
}
