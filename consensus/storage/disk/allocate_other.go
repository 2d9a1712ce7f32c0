//go:build !linux

package disk

import "os"

// allocate reserves size bytes of disk space for f.
func allocate(f *os.File, size int64) error { return writeZeros(f, size) }
