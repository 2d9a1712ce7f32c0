package members

import (
	"net"
	"slices"
	"sync"
)

// Bounds on connections that have not completed the handshake.
const (
	maxPendingConns      = 2048
	maxPendingConnsPerIP = 512
)

// pendingConns bounds unauthenticated connections, because a node stops when it has no file
// descriptors left. Members complete the handshake quickly, so a new connection evicts the oldest
// one. An address at its own bound evicts only its own connections.
type pendingConns struct {
	mu    sync.Mutex
	conns []pendingConn // oldest first
}

type pendingConn struct {
	conn     net.Conn
	remoteIP string
}

// add adds a connection and closes the one that it evicts.
func (c *pendingConns) add(conn net.Conn) {
	remoteIP, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if evictedConn := c.insert(pendingConn{conn, remoteIP}); evictedConn != nil {
		_ = evictedConn.Close()
	}
}

// insert adds pending and returns the evicted connection, or nil.
func (c *pendingConns) insert(pending pendingConn) (evictedConn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()

	evictIndex := 0
	sameIPCount := 0
	for i, o := range c.conns {
		if o.remoteIP == pending.remoteIP {
			if sameIPCount == 0 {
				evictIndex = i
			}

			sameIPCount++
		}
	}

	switch {
	case sameIPCount >= maxPendingConnsPerIP:
	case len(c.conns) >= maxPendingConns:
		evictIndex = 0
	default:
		c.conns = append(c.conns, pending)
		return nil
	}

	evictedConn = c.conns[evictIndex].conn
	c.conns = append(slices.Delete(c.conns, evictIndex, evictIndex+1), pending)
	return evictedConn
}

// remove forgets a connection once it has completed the handshake or has been closed.
func (c *pendingConns) remove(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = slices.DeleteFunc(c.conns, func(o pendingConn) bool { return o.conn == conn })
}
