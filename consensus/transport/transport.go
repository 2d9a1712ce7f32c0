// Package transport provides the connections between the nodes of one cluster, and Raft's transport
// over them. Connections to other provinces are in package federation/transport.
//
// Both ends authenticate with certificates, over TLS 1.3 or a Channel that replaces it, such as
// TLCP; plain TCP is for nodes on one machine. Timeouts apply to each piece of a write, so that a
// slow link is not mistaken for a dead one, and a stopping node aborts its connections.
//
// Nodes also call each other outside Raft, for example to forward a write to the leader. A Table
// maps kinds of calls to handlers, a Link delivers requests, and a CallPort is the Link of a
// running cluster. The encoding is deterministic CBOR. Callers are already authenticated; handlers
// must authorize them.
//
// A certificate says nothing about whether the node still has its data directory; package members
// checks that.
//
// # Adding a call
//
// Register its handler with Handle in the constructor of the package that owns it, and send it with
// Ask. Outside consensus, a feature lists its calls in feature.Feature.Calls. A handler's
// *trust.Refusal reaches the caller with its code. If an error wraps ErrNotReached, the call had no
// effect; after any other error the effect is unknown. The leader must not trust a forwarding node:
// it verifies signatures and access tokens itself.
package transport

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/trust"
)

// A Network opens connections by host:port. It must be safe for concurrent use.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// OrTCP returns n, or the machine's TCP if n is nil.
func OrTCP(n Network) Network {
	if n == nil {
		return tcp{}
	}

	return n
}

type tcp struct{}

func (tcp) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Config configures a Port.
type Config struct {
	Bind        string // host:port to listen on
	Advertise   string // host:port under which the others reach it
	Own         trust.Province
	Credentials Credentials // for TLS
	Channel     Channel     // replaces TLS; with neither, plain TCP for nodes on one machine
	Members     Members
	Network     Network // nil: TCP
	// Removed reports whether a node was removed. Such a node may connect to learn of its removal.
	Removed func(id string) bool
}

// Members returns the members that this node currently knows. It must be safe for concurrent use.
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

// ServerAddr implements raft.ServerAddressProvider.
func (m Members) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	for _, s := range m() {
		if s.ID == id {
			return s.Address, nil
		}
	}

	return "", fmt.Errorf("%w: %.100q is not a member of the cluster", ErrWrongPeer, string(id))
}

// A Layer is a listener that also dials. It must be safe for concurrent use.
type Layer interface {
	net.Listener
	// Dial connects to another node. It returns when ctx is done, at the latest; ctx has no effect
	// on the connection afterwards.
	Dial(ctx context.Context, to raft.ServerAddress) (net.Conn, error)
}

// A Port accepts and dials connections. It implements raft.StreamLayer.
type Port struct {
	Layer
	connected  context.Context // done after Disconnect
	disconnect context.CancelFunc
}

// Listen opens the port.
func Listen(c Config) (*Port, error) {
	l, err := OrTCP(c.Network).Listen(c.Bind)
	if err != nil {
		return nil, fmt.Errorf(
			"listening for the cluster on %s (set cluster.listen if the announced address does not belong to this machine): %w",
			c.Bind,
			err,
		)
	}

	if c.Credentials == nil && c.Channel == nil {
		return Over(plain{Listener: l, network: c.Network, advertise: c.Advertise}), nil
	}

	return Over(&mutual{
		Listener:    l,
		network:     c.Network,
		advertise:   c.Advertise,
		own:         c.Own,
		credentials: c.Credentials,
		channel:     c.Channel,
		members:     c.Members,
		removed:     c.Removed,
		recheck:     memberRecheck,
	}), nil
}

// Over returns a Port over any layer.
func Over(l Layer) *Port {
	p := &Port{Layer: l}
	p.connected, p.disconnect = context.WithCancel(context.Background())
	return p
}

// Dial connects to another node.
func (p *Port) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(p.connected, timeout)
	defer cancel()

	conn, err := p.Layer.Dial(ctx, to)
	if err != nil {
		return nil, err
	}

	return &dialed{Conn: conn, release: context.AfterFunc(p.connected, func() { conn.Close() })}, nil
}

// Disconnect ends all dialed connections, also those that are still being opened or are dialed
// later. Raft's shutdown waits for each of its requests, and a node that is frozen or cut off lets
// one take StepTimeout.
func (p *Port) Disconnect() { p.disconnect() }

// dialed is an outgoing connection. Its timeout applies to each piece of a write, so a slow link is
// not mistaken for a dead one.
type dialed struct {
	net.Conn
	release func() bool // from Disconnect
	until   time.Time   // the earliest deadline for the response; zero: the reader sets its own
}

// SetDeadline implements net.Conn. Each piece written later extends the deadline to StepTimeout
// from then.
func (c *dialed) SetDeadline(t time.Time) error {
	c.until = t
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *dialed) Write(b []byte) (sent int, err error) {
	for err == nil && sent < len(b) {
		soon := time.Now().Add(StepTimeout)
		switch {
		case c.until.IsZero():
			err = c.Conn.SetWriteDeadline(soon)
		case soon.After(c.until):
			err = c.Conn.SetDeadline(soon)
		}

		if err == nil {
			var n int
			n, err = c.Conn.Write(b[sent:min(len(b), sent+pieceBytes)])
			sent += n
		}
	}

	return sent, err
}

// Close implements net.Conn.
func (c *dialed) Close() error {
	c.release()
	return c.Conn.Close()
}

// plain is unprotected TCP, for nodes on one machine.
type plain struct {
	net.Listener
	network   Network // nil: TCP
	advertise string
}

// Addr returns the address under which the other nodes reach this one; it may be a host name.
func (p plain) Addr() net.Addr { return address(p.advertise) }

// Dial connects to another node.
func (p plain) Dial(ctx context.Context, to raft.ServerAddress) (net.Conn, error) {
	return OrTCP(p.network).Dial(ctx, string(to))
}

type address string

// Network returns "tcp".
func (a address) Network() string { return "tcp" }

// String returns host:port.
func (a address) String() string { return string(a) }

// Loopback reports whether host:port can only be an address of this machine.
func Loopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
