// Command hutong-wasm is the verdict code of the console's offline page, compiled to WebAssembly.
//
// The result is not in the repository (decision 0072). To build a program that contains it, as a release does, run
//
//	go generate ./cmd/hutong-wasm
//	go build -tags verifier ./cmd/hutong
package main

//go:generate go run ./generate
