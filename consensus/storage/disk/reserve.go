package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ReserveFile is the name of the reserve in the data directory. Removing it manually is equivalent
// to FreeReserve.
const ReserveFile = "reserve"

// EnsureReserve creates or resizes the reserve in dir and returns the reserved bytes. A size of 0
// removes it. It creates the reserve only if twice its size is free, so that it never takes back
// the space that its removal freed.
func EnsureReserve(dir string, size int64) (int64, error) {
	path := filepath.Join(dir, ReserveFile)
	currentSize, err := fileSize(path)
	if err != nil {
		return 0, fmt.Errorf("inspecting the reserve: %w", err)
	}

	if currentSize == size {
		return currentSize, nil
	}

	if _, err := FreeReserve(dir); err != nil { // also removes an empty file left by a crash
		return currentSize, err
	}

	if size == 0 {
		return 0, nil
	}

	usage, err := vfs.Default.GetDiskUsage(dir)
	if err != nil {
		return 0, fmt.Errorf("reading the free space of %s: %w", dir, err)
	}

	if usage.AvailBytes < 2*uint64(size) {
		return 0, nil
	}

	if err := createReserve(path, size); err != nil {
		return 0, errors.Join(fmt.Errorf("creating the reserve of %d bytes: %w", size, err), os.Remove(path))
	}

	return size, nil
}

// FreeReserve removes the reserve, if any, and returns the freed bytes.
func FreeReserve(dir string) (int64, error) {
	size, err := removeFile(filepath.Join(dir, ReserveFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}

	if err != nil {
		return 0, fmt.Errorf("removing the reserve: %w", err)
	}

	return size, nil
}

// removeFile removes a file and returns the size that it had.
func removeFile(path string) (int64, error) {
	size, err := fileSize(path)
	if err != nil {
		return 0, err
	}

	return size, os.Remove(path)
}

func fileSize(path string) (int64, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}

	if err != nil {
		return 0, err
	}

	return info.Size(), nil
}

func createReserve(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}

	if err := allocate(f, size); err != nil {
		return errors.Join(err, f.Close())
	}

	return errors.Join(f.Sync(), f.Close())
}

// writeZeros writes zeros, for file systems without fallocate.
func writeZeros(f *os.File, size int64) error {
	block := make([]byte, 1<<20)
	for size > 0 {
		n, err := f.Write(block[:min(size, int64(len(block)))])
		if err != nil {
			return err
		}

		size -= int64(n)
	}

	return nil
}
