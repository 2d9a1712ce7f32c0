// Package replica is what every node runs, leader or not: the Raft log, the state machine over Pebble, snapshots and Raft itself. It
// applies committed entries, publishes them as read transactions and compares the result with the other nodes. It stops the node when the disk
// fails or the state diverges. It also has the node's Config and the exit codes.
//
// It does not decide what is proposed (package leader) or who is a member (package members).
package replica
