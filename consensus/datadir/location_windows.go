package datadir

import (
	"os"
	"path/filepath"
)

// isMountPoint reports whether dir is the root of a drive. CheckLocation treats a volume that is
// mounted in a folder as a link.
func isMountPoint(dir string) bool { return filepath.Dir(dir) == dir }

// isWritable attempts a write, because the file mode does not reflect the access control list.
func isWritable(dir string) bool {
	probeDir, err := os.MkdirTemp(dir, ".hutong-")
	if err != nil {
		return !os.IsPermission(err)
	}

	_ = os.Remove(probeDir) // an empty directory does no harm
	return true
}

func userName() string { return os.Getenv("USERNAME") }
