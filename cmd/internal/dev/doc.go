// Package dev groups the developers' tools: lint checks the repository, vectors generates the test
// vectors, and missing finds texts without a Chinese translation. Packages networks and soak test
// real processes on bad networks and over a simulated year. The package itself has no code.
package dev
