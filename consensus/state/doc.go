// Package state is the replicated state machine of the registry. It defines the commands of the
// Raft log, which table.go lists, and the Machine that applies them.
//
// The same commands in the same order must give the same bytes on every node. A command therefore
// carries its proposer's time, and apply reads no clock, random number or local setting. The
// cluster's province and its pin, the digest of its first national list, never change and count as
// part of the state.
//
// Apply verifies no signatures, because that would be slow on every node. The leader does so before
// it proposes a command, and records in the command which national list named the keys. If a
// different list is in force by then, the outcome is Stale and the leader verifies again. Apply
// checks everything that depends on the state: that heads and lists succeed the stored ones, the
// numbers of batches, the positions for which keys are valid, digests, Merkle roots and times.
//
// A ViewSource offers the applied state as read transactions. A ReadTx is an immutable snapshot of
// a registry.View with its events, lists and leaves. It keeps old database files on disk until it
// is closed.
//
// The package does not run Raft or use the network. Package store owns the files.
package state
