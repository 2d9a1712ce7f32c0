package keyfile

// A Guard protects key files. The zero Guard opens none.
type Guard struct {
	Passphrase []byte
}

// Under returns the guard of files that are encrypted with a passphrase.
func Under(passphrase string) Guard { return Guard{Passphrase: []byte(passphrase)} }

// Close releases the guard's connections.
func (g Guard) Close() {}
