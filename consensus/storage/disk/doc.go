// Package disk monitors the disk of a node's data directory and reserves emergency space on it.
//
// A Canary periodically writes and syncs a small file. Raft's heartbeats do not touch the disk, so a leader with a hung disk would
// otherwise keep its lease and serve nobody. The reserve is a file that an operator removes when the disk is full, so that the node can
// start and shrink.
//
// The package only detects failures. Package consensus transfers leadership and stops the process.
package disk
