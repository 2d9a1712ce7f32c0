package apitest

import (
	"net"
)

// Pipes is an in-memory listener for synctest bubbles.
type Pipes struct {
	Conns chan net.Conn
	Done  chan struct{}
}

// A Pipe is a connection from an address.
type Pipe struct {
	net.Conn
	From net.IP
}

// RemoteAddr implements net.Conn.
func (p Pipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: p.From, Port: 1} }

// Accept implements net.Listener.
func (p *Pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.Conns:
		if _, ok := c.(*Pipe); ok {
			return c, nil
		}
		return &Pipe{c, net.IPv4(127, 0, 0, 1)}, nil
	case <-p.Done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *Pipes) Close() error {
	select {
	case <-p.Done:
	default:
		close(p.Done)
	}
	return nil
}

// Addr implements net.Listener.
func (p *Pipes) Addr() net.Addr { return &net.TCPAddr{} }
