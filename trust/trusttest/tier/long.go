//go:build long

package tier

// Long is true with the build tag long. A test that otherwise takes a sample of its cases then
// takes all.
const Long = true
