package memnet

import "net"

// DialUnbuffered connects to l from an IP address. Unlike with Dial, each write waits until the
// other end has read it, so a test can be a slow reader. l must be an open listener of a Network.
func DialUnbuffered(l net.Listener, from net.IP) net.Conn {
	here, there := net.Pipe()
	l.(*listener).queue <- &unbuffered{there, from}
	return here
}

type unbuffered struct {
	net.Conn
	from net.IP
}

func (c *unbuffered) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.from, Port: 1} }
