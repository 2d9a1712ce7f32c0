//go:build !verifier

package console

// The verifier is embedded only with the verifier build tag, so that an ordinary build never picks
// up a stale verifier built from older source.
var embeddedWasm, embeddedWasmExec []byte
