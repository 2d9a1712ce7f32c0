//go:build verifier

package console

import _ "embed"

// If the compiler finds no such files, run go generate ./cmd/hutong-wasm.
var (
	//go:embed built/verdict.wasm.br
	embeddedProgram []byte
	//go:embed built/wasm_exec.js
	embeddedSupport []byte
)
