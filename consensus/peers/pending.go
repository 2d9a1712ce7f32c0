package peers

import (
	"net"
	"slices"
	"sync"
)

// The bounds of open connections whose other end has not greeted yet, all together and of one address.
const (
	maxPending           = 2048
	maxPendingPerAddress = 512
)

// ungreeted bounds the connections of those who have not said who they are: each takes a file descriptor, and a node without
// any left stops. A node of the cluster greets in a moment, so whoever comes when there is no room takes the place of the one that
// has said nothing for longest. An address that opens many takes its own places first.
type pendingConns struct {
	mu    sync.Mutex
	conns []waiting // the one that came first first
}

type waiting struct {
	conn net.Conn
	from string // IP address
}

// enter notes a connection, and closes another one where there is no room.
func (u *pendingConns) enter(conn net.Conn) {
	from, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if oldest := u.note(waiting{conn, from}); oldest != nil {
		_ = oldest.Close()
	}
}

// note returns the connection that has to go, or nil.
func (u *pendingConns) note(w waiting) (oldest net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first, own := 0, 0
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

// leave forgets a connection that has greeted, or ended.
func (u *pendingConns) leave(conn net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.conns = slices.DeleteFunc(u.conns, func(o waiting) bool { return o.conn == conn })
}
