// Package registry defines View, an immutable snapshot of what a cluster knows about the
// federation: the national list and, for each province, its trust list, its latest head and the
// size of its status log. It also provides searches over that data and the rules that determine how
// fresh the data is.
//
// A verdict must not mix two states, and must not wait for writers. Package consensus therefore
// builds a new View after each applied Raft command, and each verdict uses a single one. Nodes that
// applied the same commands have equal Views. Successive Views share unchanged Provinces.
// Everything reachable from a View is safe for concurrent reads.
//
// The package stores nothing and verifies no document: packages national, list and head have done
// that. There are too many status events to keep in memory, so they are read through a
// StatusReader.
package registry
