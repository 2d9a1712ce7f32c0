//go:build !unix

package profile

import "os"

// othersCanWrite always returns false on these systems, where a file's mode does not say who may
// write to it.
func othersCanWrite(os.FileInfo) bool { return false }

// OthersCanRead always returns false on these systems.
func OthersCanRead(os.FileInfo) bool { return false }
