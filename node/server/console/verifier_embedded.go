//go:build verifier

package console

import _ "embed"

// If the compiler finds no such files, run go generate ./cmd/hutong-wasm.
var (
	//go:embed built/verdict.wasm.br
	embeddedWasm []byte
	//go:embed built/wasm_exec.js
	embeddedWasmExec []byte
)
