// Package dev groups the developers' tools: lint checks the repository, vectors generates the test
// vectors, and missing finds texts without a Chinese translation. The package itself has no code.
package dev
