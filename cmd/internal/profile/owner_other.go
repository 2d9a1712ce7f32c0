//go:build !unix

package profile

import "os"

// othersCanWrite is always false here, where a file's mode does not say who may write.
func othersCanWrite(os.FileInfo) bool { return false }

// OthersCanRead is always false here.
func OthersCanRead(os.FileInfo) bool { return false }
