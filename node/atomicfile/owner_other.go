//go:build !unix

package atomicfile

import "os"

// keepOwner does nothing on this platform: the new file inherits the permissions of its directory.
func keepOwner(*os.File, string) error { return nil }
