package datadir

import (
	"os"
	"path/filepath"
)

// isMountPoint finds the root of a drive. CheckPlace takes a volume that is mounted in a folder for
// a link.
func isMountPoint(dir string) bool { return filepath.Dir(dir) == dir }

// isWritable tries, because the mode says nothing about an access control list.
func isWritable(dir string) bool {
	probe, err := os.MkdirTemp(dir, ".hutong-")
	if err != nil {
		return !os.IsPermission(err)
	}

	_ = os.Remove(probe) // an empty directory does no harm
	return true
}

func userName() string { return os.Getenv("USERNAME") }
