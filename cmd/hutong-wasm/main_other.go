//go:build !js

package main

import "log"

func main() { log.Fatal("hutong-wasm runs only in a browser; build it with go generate") }
