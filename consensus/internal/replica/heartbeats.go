package replica

import (
	"sync"

	"github.com/hashicorp/raft"
)

// An awaitedTransport lets Close wait for the heartbeats that are being handled. Raft 1.7.3 handles them on the transport's goroutines,
// and its Shutdown does not wait for those. One that has a new term writes to the log, and panics if that is closed.
type awaitedTransport struct {
	fullTransport
	handling *sync.RWMutex // shared by each heartbeat
}

// SetHeartbeatHandler implements raft.Transport.
func (t awaitedTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.fullTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.handling.RLock()
		defer t.handling.RUnlock()
		handle(rpc)
	})
}
