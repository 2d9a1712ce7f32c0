//go:build !unix

package atomicfile

import "os"

// keepOwner does nothing on this platform: the new file stays private.
func keepOwner(*os.File, string) error { return nil }
