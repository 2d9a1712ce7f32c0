package memnet

import "net"

// DialUnbuffered connects to l from an IP address. Unlike with Dial, each write waits until the
// other end has read it, so a test can be a slow reader. l must be an open listener of a Network.
func DialUnbuffered(l net.Listener, clientIP net.IP) net.Conn {
	clientConn, serverConn := net.Pipe()
	l.(*listener).acceptQueue <- &unbufferedConn{serverConn, clientIP}
	return clientConn
}

type unbufferedConn struct {
	net.Conn
	remoteIP net.IP
}

func (c *unbufferedConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.remoteIP, Port: 1} }
