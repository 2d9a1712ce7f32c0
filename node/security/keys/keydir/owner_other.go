//go:build !unix

package keydir

// CheckOwnerIfRoot does nothing on this platform.
func CheckOwnerIfRoot(string) error { return nil }

// DropRootToOwner does nothing on this platform.
func DropRootToOwner(string) error { return nil }

// RunAsOwner calls f.
func RunAsOwner(_ string, f func() error) error { return f() }
