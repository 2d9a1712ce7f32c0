package state

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
)

// versionFile in the state directory contains the version of the database's encodings. The version is
// kept outside the database, because opening a database modifies its files.
const versionFile = "version"

// The versions, as versionFile has them.
const (
	SingleVersion = "4\n" // one authority, whose keys have no prefix
	StoreVersion  = "5\n" // any number of authorities
)

// EnsureVersion marks a new state directory with a version. It rejects a directory with a different
// version without modifying it.
func EnsureVersion(dir, version string) error {
	if _, err := os.Stat(filepath.Join(dir, "db")); errors.Is(err, fs.ErrNotExist) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}

		return atomicfile.Write(filepath.Join(dir, versionFile), func(f *os.File) error {
			_, err := f.WriteString(version)
			return err
		})
	}

	return CheckVersion(dir, version)
}

// CheckVersion returns an error unless the existing state directory dir has the wanted version.
func CheckVersion(dir, want string) error {
	content, err := os.ReadFile(filepath.Join(dir, versionFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	switch version := string(content); version {
	case want:
		return nil
	case SingleVersion:
		return fmt.Errorf("the state directory %s belongs to the connector of a single authority; with --profiles, specify a different directory with --state",
			dir)
	case StoreVersion:
		return fmt.Errorf("the state directory %s belongs to the connector of a whole store; pass --profiles, or specify a different directory with --state",
			dir)
	default:
		return fmt.Errorf("the state directory %s is from an incompatible release (state version %.20s, expected %s); move it away or specify a new one with --state, and the next run will read the log and the table again",
			dir, cmp.Or(strings.TrimSpace(version), "?"), strings.TrimSpace(want))
	}
}
