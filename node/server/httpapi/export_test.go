package httpapi

import (
	"net"
	"net/http"
)

const MaxConnections = maxConnections

type Connections = connections

var NewConnections = newConnections

func (s *Server) Connections() *Connections { return s.connections }

func (c *Connections) Admit(conn net.Conn) bool { return c.admit(conn) }

func (c *Connections) Track(conn net.Conn, state http.ConnState) { c.track(conn, state) }

func (c *Connections) Idle() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idle.Len()
}
