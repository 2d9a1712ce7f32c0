// Command hutong-wasm is the verdict code of the console's offline page, compiled to WebAssembly.
//
// The compressed program is a generated file in node/console/static/patrol, so that a fresh clone needs no build step.
// After a change below trust, run
//
//	go generate ./cmd/hutong-wasm
package main

//go:generate go run ./generate
