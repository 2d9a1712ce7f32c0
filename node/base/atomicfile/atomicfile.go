// Package atomicfile replaces a file so that a reader sees either the old or the new content, even
// after a crash.
//
// Writing a file in place can leave it truncated or half written. The package therefore writes a
// temporary file in the same directory, syncs it, renames it over the target and syncs the
// directory. A crash may leave the temporary file behind; RemoveTemporary deletes it. Concurrent
// writers are not serialized: the last rename wins.
package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/consensus/storage/osfile"
)

// Replace writes data to path. An existing file keeps its owner and mode; a new one gets mode 0600.
// On Windows, both become private.
//
// Replace first calls validate on a temporary file in the same directory. validate must parse the
// file as its consumer does, so that the consumer's limits also apply to the writer. If validate
// fails, the file at path is unchanged.
func Replace(path string, data []byte, validate func(path string) error) error {
	return replaceFile(path, validate, func(tmp *os.File) error {
		if _, err := tmp.Write(data); err != nil {
			return wrapWriteError(path, err)
		}

		return wrapWriteError(path, copyOwnerAndMode(tmp, path))
	})
}

// Write replaces path with the output of write, which need not fit into memory. The file belongs to
// this process's user, and has mode 0600 unless write changes it. If write fails, the file is
// unchanged and Write returns that error as it is.
func Write(path string, write func(*os.File) error) error {
	return replaceFile(path, func(string) error { return nil }, write)
}

func replaceFile(path string, validate func(path string) error, write func(*os.File) error) error {
	dir := filepath.Dir(path)
	tmp, err := osfile.CreateTemp(dir, temporaryPrefix(path)) // mode 0600
	if err != nil {
		return wrapWriteError(path, err)
	}
	defer os.Remove(tmp.Name()) // no effect after the rename

	if err := write(tmp); err != nil {
		_ = tmp.Close() // the file is discarded
		return err
	}

	if err := errors.Join(tmp.Sync(), tmp.Close()); err != nil {
		return wrapWriteError(path, err)
	}

	if err := validate(tmp.Name()); err != nil {
		return fmt.Errorf("writing %s: nothing was changed, because the new content would be unreadable: %w", path, err)
	}

	if err = os.Rename(tmp.Name(), path); err == nil {
		err = SyncDir(dir)
	}

	return wrapWriteError(path, err)
}

// wrapWriteError adds the path to an error. It returns nil for nil.
func wrapWriteError(path string, err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("writing %s: %w", path, err)
}

func temporaryPrefix(path string) string { return "." + filepath.Base(path) + "." }

// RemoveTemporary removes the temporary files that a crash left while path was being replaced. It
// ignores failures. No write of path may be in progress.
func RemoveTemporary(path string) {
	dir := filepath.Dir(path)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), temporaryPrefix(path)) {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error { return osfile.SyncDir(dir) }
