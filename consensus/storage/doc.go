// Package storage groups what a node keeps on its disk: the state, the Raft log, their encryption and the watch on free space.
// The tests of cryptfs and pebbledb share the test program of package store, because each program that links Pebble costs a second.
package storage
