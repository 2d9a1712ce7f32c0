// Package osfile has the file operations that differ between Unix and Windows, so that the code
// which stores keys and data is the same on both: keeping a file private, and syncing a directory
// so that a new name in it survives a crash.
//
// On Unix, private means that the mode gives group and others nothing. Windows has no such mode.
// There it means that the access control list admits only the current user, the role of the owner,
// the system and the administrators, who correspond to root.
package osfile

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
)

// ErrNotPrivate is returned when other users have access to a file or directory.
var ErrNotPrivate = errors.New("other users can read it")

// CreateTemp creates a private file in dir. Its name is prefix followed by a random string.
func CreateTemp(dir, prefix string) (*os.File, error) {
	return Create(filepath.Join(dir, prefix+rand.Text()[:10]))
}

// MkdirTemp creates a private directory in the directory for temporary files. Its name is prefix
// followed by a random string.
func MkdirTemp(prefix string) (string, error) {
	dir := filepath.Join(os.TempDir(), prefix+rand.Text()[:10])
	if err := mkdir(dir); err != nil {
		return "", err
	}

	return dir, nil
}
