//go:build !unix

package atomicfile

import "os"

// copyOwnerAndMode does nothing on this platform: the new file stays private.
func copyOwnerAndMode(*os.File, string) error { return nil }
