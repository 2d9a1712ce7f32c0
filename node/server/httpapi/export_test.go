package httpapi

import (
	"net"
	"net/http"
)

const MaxConnections = defaultMaxConns

type Connections = connLimiter

var NewConnections = newConnLimiter

func (s *Server) Connections() *Connections { return s.connLimiter }

func (c *Connections) Admit(conn net.Conn) bool { return c.admit(conn) }

func (c *Connections) Track(conn net.Conn, state http.ConnState) { c.trackState(conn, state) }

func (c *Connections) Idle() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idleConns.Len()
}
