package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/base/atomicfile"
)

// DefaultPath returns the path of the profile that `hutong use` saves, whether or not the file
// exists. $XDG_CONFIG_HOME is honoured on every operating system.
func DefaultPath() (string, error) {
	dir := os.Getenv("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		var err error
		if dir, err = os.UserConfigDir(); err != nil {
			return "", errors.New("cannot determine the user's configuration directory; set HOME, or set XDG_CONFIG_HOME to an absolute path")
		}
	}

	return filepath.Join(dir, "hutong", FileName), nil
}

// SaveDefault stores p as the user's default profile, and returns its path.
func SaveDefault(p *Profile) (string, error) {
	path, err := DefaultPath()
	if err != nil {
		return "", err
	}

	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}

	return path, Write(path, p)
}

// RemoveDefault removes the user's default profile durably, and reports whether there was one.
func RemoveDefault() (bool, error) {
	path, err := DefaultPath()
	if err != nil {
		return false, err
	}

	atomicfile.RemoveTemporary(path) // an interrupted SaveDefault may have left a token there
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	return true, atomicfile.SyncDir(filepath.Dir(path))
}

// Find returns the first profile named FileName in dirs, or else the user's default profile,
// together with its absolute path. It returns nil if there is none.
//
// It fails if that first file is unusable, and does not try the next, which may be for another
// province. A file that another user could have written is unusable: it would decide where tokens
// and personal data are sent.
func Find(dirs ...string) (*Profile, string, error) {
	if path, err := DefaultPath(); err == nil {
		dirs = append(dirs[:len(dirs):len(dirs)], filepath.Dir(path))
	}

	for _, dir := range dirs {
		path, err := filepath.Abs(filepath.Join(dir, FileName))
		if err != nil {
			continue // the current directory was removed
		}

		if _, err := os.Lstat(path); err != nil {
			continue // This includes a directory that the user cannot search, as happens after runuser.
		}

		p, err := readWithCheck(path, func(info os.FileInfo) error {
			if othersCanWrite(info) {
				return fmt.Errorf(
					"%s belongs to another user or is writable by others, so it is not used; "+
						"if you trust it, take ownership and set its mode to 600, or run `hutong use` on it and work in another directory",
					path,
				)
			}

			return nil
		})

		return p, path, err
	}

	return nil, "", nil
}
