// Package consensus is the registry of one cluster: the trust data of a province's nodes, replicated by Raft and stored in Pebble.
//
// It guarantees:
//   - Every change to the registry, local or foreign, is one Raft command.
//   - A successful write is durable on a majority and visible on the node that accepted it. A write that returns ErrUnknownOutcome may
//     have taken effect; each method says whether it can be repeated.
//   - A ReadTx is a consistent snapshot of the View and its events until it is closed.
//   - A head is signed only after the cluster has committed its payload, so a deposed leader cannot sign a conflicting one.
//   - A node stops if the content of its disk is unknown or its state diverges from that of the others.
//
// It does not contact other provinces, authenticate its callers or judge credentials.
//
// A write starts in a method of Registry, which submits a request to the leader (forward.go). The table in requests.go says who may
// send it and what runs. Package internal/accept verifies it, internal/leader proposes the command, internal/replica commits it and state
// applies it. docs/explain/consensus.md follows one write, and describes the packages, commands, keys and invariants.
package consensus
