// Command hutong-wasm is the verdict code compiled to WebAssembly. The console's offline page runs
// it, so a phone without a network applies the same rules as a node.
//
// The compiled file is not in the repository, because nobody could review it. To build a program
// that embeds it, as a release does, run
//
//	go generate ./cmd/hutong-wasm
//	go build -tags verifier ./cmd/hutong
package main

//go:generate go run ./generate
