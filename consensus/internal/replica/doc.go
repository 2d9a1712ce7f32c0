// Package replica is what every node runs, leader or not: hashicorp/raft with its log, its
// snapshots and the state machine over Pebble. It applies committed entries and makes each new
// state available to read transactions. The state is durable and records the last entry applied, so
// it is itself Raft's snapshot, and no copy is kept.
//
// Raft assumes that disks keep what was synced and that apply is deterministic. The package checks
// both, because a node that violates either could call a revoked credential valid. A Supervisor
// stops the node when the disk fails. A DivergenceDetector compares a digest of the state with the
// other nodes, and stops the node if it differs from a majority. The package also has the leader's
// side of linearizable reads (Replica.CommitIndex), the node's Config and the exit codes.
//
// It does not decide what is proposed (package leader) or who is a member (package members).
package replica
