package members

import (
	"net"
	"slices"
	"sync"
)

// Bounds on connections that have not completed the handshake.
const (
	maxPending           = 2048
	maxPendingPerAddress = 512
)

// pendingConns bounds unauthenticated connections, because a node stops when it has no file
// descriptors left. Members complete the handshake quickly, so a new connection evicts the oldest
// one. An address at its own bound evicts only its own connections.
type pendingConns struct {
	mu    sync.Mutex
	conns []waiting // oldest first
}

type waiting struct {
	conn net.Conn
	from string // IP address
}

// enter adds a connection and closes the one that it evicts.
func (u *pendingConns) enter(conn net.Conn) {
	from, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if oldest := u.note(waiting{conn, from}); oldest != nil {
		_ = oldest.Close()
	}
}

// note adds w and returns the evicted connection, or nil.
func (u *pendingConns) note(w waiting) (oldest net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()

	first := 0
	own := 0
	for i, o := range u.conns {
		if o.from == w.from {
			if own == 0 {
				first = i
			}

			own++
		}
	}

	switch {
	case own >= maxPendingPerAddress:
	case len(u.conns) >= maxPending:
		first = 0
	default:
		u.conns = append(u.conns, w)
		return nil
	}

	oldest = u.conns[first].conn
	u.conns = append(slices.Delete(u.conns, first, first+1), w)
	return oldest
}

// leave removes a connection after its handshake or close.
func (u *pendingConns) leave(conn net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.conns = slices.DeleteFunc(u.conns, func(o waiting) bool { return o.conn == conn })
}
