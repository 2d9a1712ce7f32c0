//go:build !unix

package keydir

// Lock does nothing on this system. Run only one command at a time in a key directory.
func Lock(string) (unlock func(), err error) { return func() {}, nil }
