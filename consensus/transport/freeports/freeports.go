// Package freeports allocates loopback ports for nodes that share one machine in tests, benchmarks
// and the demo.
//
// The members of a cluster must know each other's addresses before they start, so they cannot listen on
// port 0. A port that was merely found free could be taken by another process before the node binds it.
// The package therefore hands out ports from blocks below the ephemeral range, and reserves each block
// by listening on its first port. That excludes only other users of this package.
package freeports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports are allocated in blocks below the ephemeral range (32768 and up on Linux). A process owns a
// block while it listens on its first port. This matters because several programs allocate
// concurrently, and a node may bind its port much later.
const (
	firstPort = 20000
	lastPort  = 32000
	blockSize = 20
)

var portPool struct {
	sync.Mutex
	blockListeners []net.Listener // on the first port of each block of this process
	free           []int          // unused and not yet returned
}

// Allocate returns n unused loopback ports that no other caller gets.
func Allocate(n int) ([]int, error) {
	portPool.Lock()
	defer portPool.Unlock()

	for tries := 0; len(portPool.free) < n; tries++ {
		if tries == 1000 {
			return nil, fmt.Errorf("looking for %d free ports between %d and %d: found %d",
				n, firstPort, lastPort, len(portPool.free))
		}

		reserveBlock(firstPort + blockSize*rand.IntN((lastPort-firstPort)/blockSize))
	}

	allocatedPorts := portPool.free[:n:n]
	portPool.free = portPool.free[n:]
	return allocatedPorts, nil
}

// reserveBlock adds the free ports of a block, unless another process owns it. The caller locks
// portPool.
func reserveBlock(basePort int) {
	l, err := listen(basePort)
	if err != nil {
		return
	}

	portPool.blockListeners = append(portPool.blockListeners, l)
	for port := basePort + 1; port < basePort+blockSize; port++ {
		if l, err := listen(port); err == nil {
			_ = l.Close()
			portPool.free = append(portPool.free, port)
		}
	}
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}

// Address returns host:port for a port from Allocate. It panics if none is left.
func Address() string {
	ports, err := Allocate(1)
	if err != nil {
		panic(err)
	}

	return fmt.Sprintf("127.0.0.1:%d", ports[0])
}
