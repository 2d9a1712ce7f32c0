package replica

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

type heartbeatSource struct {
	fullTransport
	handle func(raft.RPC)
}

func (s *heartbeatSource) SetHeartbeatHandler(handle func(raft.RPC)) { s.handle = handle }

func TestAHeartbeatHoldsOffClose(t *testing.T) {
	var source heartbeatSource
	var handling sync.RWMutex
	held := false
	awaitedTransport{&source, &handling}.SetHeartbeatHandler(func(raft.RPC) { held = !handling.TryLock() })
	source.handle(raft.RPC{})
	if free := handling.TryLock(); !held || !free {
		t.Errorf("the lock is held during a heartbeat: %t, and free after it: %t, want both", held, free)
	}
}
