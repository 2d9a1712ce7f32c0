//go:build !long

package tier

// Long is true with the build tag long. A test that normally samples its cases then runs all of
// them.
const Long = false
