//go:build !unix

package keydir

// CheckUser does nothing on this platform.
func CheckUser(string) error { return nil }

// BecomeOwner does nothing on this platform.
func BecomeOwner(string) error { return nil }
