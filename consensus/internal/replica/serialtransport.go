package replica

import "github.com/hashicorp/raft"

// A serialTransport has Raft's main loop handle heartbeats like all other requests.
//
// hashicorp/raft v1.7.3 otherwise handles them on the transport's goroutines, where they change the
// term while the main loop still acts as the leader (hashicorp/raft#695). A deposed leader then
// logs a write under its successor's term, and mistakes it for the entry that the successor has
// committed at that index. The price is that a follower answers no heartbeat while it waits for its
// disk.
type serialTransport struct{ fullTransport }

// SetHeartbeatHandler implements raft.Transport. It registers nothing.
func (serialTransport) SetHeartbeatHandler(func(raft.RPC)) {}
