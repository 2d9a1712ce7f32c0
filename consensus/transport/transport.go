// Package transport holds the connections between the nodes of a cluster, and Raft's traffic over them. Each end proves by its
// certificate which node it is (Credentials), a slow line is none that is down, and a node that stops ends what it has under way.
//
// That a certificate is good says nothing of the data directory behind it: see package peers.
package transport

import (
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/wire"
	"github.com/hutong-project/hutong/trust"
)

// Config says where a node is reached and how it knows the others.
type Config struct {
	Bind        string // host:port to listen on
	Advertise   string // host:port under which the others reach it
	Own         trust.Province
	Credentials Credentials // nil: the traffic is not protected, and all nodes are on one machine
	Members     Members
	// Left reports whether a node was removed: it may come in to be told so.
	Removed func(id string) bool
}

// Members returns the members of the cluster, as this node knows them now. It is called by many goroutines.
type Members func() []raft.Server

// At returns the id of the member at an address.
func (m Members) At(address raft.ServerAddress) (string, error) {
	for _, s := range m() {
		if s.Address == address {
			return string(s.ID), nil
		}
	}
	return "", fmt.Errorf("%w: no member is at %s", ErrWrongPeer, address)
}

// ServerAddr returns the address of the member id. It is raft.ServerAddressProvider's.
func (m Members) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	for _, s := range m() {
		if s.ID == id {
			return s.Address, nil
		}
	}
	return "", fmt.Errorf("%w: %.100q is no member of the cluster", ErrWrongPeer, string(id))
}

// A Port is where a node is reached by the others. It knows the connections that the node made, so that they can be ended all
// at once.
type Port struct {
	raft.StreamLayer

	mu   sync.Mutex
	open map[*dialled]struct{} // nil once hung up
}

// Listen opens the port.
func Listen(c Config) (*Port, error) {
	l, err := net.Listen("tcp", c.Bind)
	if err != nil {
		return nil, fmt.Errorf("listening for the cluster on %s (cluster.listen names an address of this machine where the others reach it at another one): %w", c.Bind, err)
	}
	if c.Credentials == nil {
		return Over(plain{Listener: l, advertise: c.Advertise}), nil
	}
	return Over(&mutual{
		Listener: l, advertise: c.Advertise, own: c.Own, credentials: c.Credentials, members: c.Members, removed: c.Removed, recheck: memberRecheck,
	}), nil
}

// Over returns a port over connections of another kind.
func Over(s raft.StreamLayer) *Port { return &Port{StreamLayer: s, open: map[*dialled]struct{}{}} }

// Dial connects to another node.
func (p *Port) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := p.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	c := &dialled{Conn: conn, of: p}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		conn.Close()
		return nil, fmt.Errorf("connecting to %s: %w", to, net.ErrClosed)
	}
	p.open[c] = struct{}{}
	return c, nil
}

// HangUp ends all connections that the node made; none is made any more.
func (p *Port) HangUp() {
	p.mu.Lock()
	open := p.open
	p.open = nil
	p.mu.Unlock()
	for c := range open {
		c.Conn.Close()
	}
}

// A dialled is a connection that this node made. What is sent has wire.StepTimeout a piece, not for all of it: a slow line
// is none that is down.
type dialled struct {
	net.Conn
	of    *Port
	until time.Time // by when an answer has to be there, at the earliest; zero: who waits for it sees to that
}

// SetDeadline is net.Conn's. Each piece that is sent later puts the deadline off to wire.StepTimeout from then.
func (c *dialled) SetDeadline(t time.Time) error {
	c.until = t
	return c.Conn.SetDeadline(t)
}

// Write is net.Conn's.
func (c *dialled) Write(b []byte) (sent int, err error) {
	for err == nil && sent < len(b) {
		soon := time.Now().Add(wire.StepTimeout)
		switch {
		case c.until.IsZero():
			err = c.Conn.SetWriteDeadline(soon)
		case soon.After(c.until):
			err = c.Conn.SetDeadline(soon)
		}
		if err == nil {
			var n int
			n, err = c.Conn.Write(b[sent:min(len(b), sent+wire.PieceBytes)])
			sent += n
		}
	}
	return sent, err
}

// Close ends the connection.
func (c *dialled) Close() error {
	c.of.mu.Lock()
	delete(c.of.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// plain is TCP without protection, for nodes that all are on one machine.
type plain struct {
	net.Listener
	advertise string
}

// Addr returns the address under which the other nodes reach this one; it may be a host name.
func (p plain) Addr() net.Addr { return address(p.advertise) }

// Dial connects to another node.
func (p plain) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(to), timeout)
}

type address string

// Network returns "tcp".
func (a address) Network() string { return "tcp" }

// String returns host:port.
func (a address) String() string { return string(a) }
