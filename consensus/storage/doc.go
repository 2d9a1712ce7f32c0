// Package storage has no code. Its subpackages hold what a node keeps on disk: store has the registry's
// state and raftlog the Raft log. Below them, cryptfs encrypts Pebble's files, pebbledb opens Pebble,
// osfile hides the differences between operating systems, and disk detects a hung or full disk.
//
// The tests of pebbledb share the test binary of package store, because each binary that links
// Pebble takes a second to build.
package storage
