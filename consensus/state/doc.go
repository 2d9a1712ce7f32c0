// Package state defines the commands that change the registry, and the Machine that applies them. table.go lists all commands.
//
// The same commands in the same order give the same bytes on every node. A command therefore carries its proposer's time, and apply
// reads no clock, random number or local setting. The cluster's province and pin never change and count as part of the state.
//
// The leader verifies signatures before it proposes a command, and records in the command which national list named the keys. If
// another list is in force by then, the outcome is Stale and the leader verifies again. Apply checks everything that depends on the
// state: succession, numbers, spans, digests, tree roots and times.
//
// A Source publishes the applied state as read transactions: consistent snapshots of a View with its events, lists and leaves. A ReadTx never
// changes. It keeps old database files on disk until it is closed.
//
// The package does not run Raft or use the network. Package store owns the files.
package state
