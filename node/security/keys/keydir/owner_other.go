//go:build !unix

package keydir

// CheckUser does nothing here.
func CheckUser(string) error { return nil }

// BecomeOwner does nothing here.
func BecomeOwner(string) error { return nil }
