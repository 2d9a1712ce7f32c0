// Package keys groups the ways in which private keys are stored. Package keyfile reads and writes
// single key files, which a passphrase or a key server protects. Package keydir manages the
// directory in which a coordinator, a province or an authority keeps such files. Package keyclient
// talks to a key server, a separate process that uses keys without revealing them. The package
// itself has no code.
package keys
