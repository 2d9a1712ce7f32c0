//go:build !unix

package atomicfile

import "os"

// keepOwner does nothing here: a file that is replaced gets the rights that its folder gives.
func keepOwner(*os.File, string) error { return nil }
