//go:build !windows

package osfile

import "os"

// Create creates a private file and opens it for reading and writing. It fails if the file exists.
func Create(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

func mkdir(path string) error { return os.Mkdir(path, 0o700) }

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()

	return d.Sync()
}
