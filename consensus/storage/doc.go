// Package storage groups what a node keeps on its disk: the state, the Raft log, their encryption and the watch on free space.
package storage
