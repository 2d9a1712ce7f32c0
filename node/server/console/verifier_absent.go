//go:build !verifier

package console

// Only the build tag embeds the verifier, so that an ordinary build never picks up one that older
// source has left behind.
var embeddedProgram, embeddedSupport []byte
