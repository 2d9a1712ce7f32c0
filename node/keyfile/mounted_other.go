//go:build !unix

package keyfile

import "io/fs"

func mountedFor(fs.FileInfo, int) bool { return false }
