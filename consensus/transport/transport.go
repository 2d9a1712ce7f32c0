// Package transport provides the connections between the nodes of one cluster, and Raft's transport
// over them. Connections to other provinces are in package federation/transport.
//
// Both ends authenticate with certificates, over TLS 1.3 or a SecureChannel that replaces it, such
// as TLCP; plain TCP is for nodes on one machine. Timeouts apply to each chunk of a write, so that
// a slow link is not mistaken for a dead one, and a stopping node aborts its connections.
//
// Nodes also call each other outside Raft, for example to forward a write to the leader. A
// HandlerTable maps kinds of calls to handlers, a Link delivers requests, and a CallPort is the
// Link of a running cluster. The encoding is deterministic CBOR. Callers are already authenticated;
// handlers must authorize them.
//
// A certificate says nothing about whether the node still has its data directory; package members
// checks that.
//
// # Adding a call
//
// Register its handler with Handle in the constructor of the package that owns it, and send it with
// Invoke. Outside consensus, a feature lists its calls in feature.Feature.Calls. A handler's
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

// NetworkOrTCP returns n, or the machine's TCP if n is nil.
func NetworkOrTCP(n Network) Network {
	if n == nil {
		return tcpNetwork{}
	}

	return n
}

type tcpNetwork struct{}

func (tcpNetwork) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (tcpNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Config configures a Port.
type Config struct {
	BindAddr      string // host:port to listen on
	AdvertiseAddr string // host:port at which the other nodes reach this node
	LocalProvince trust.Province
	Credentials   Credentials // for TLS
	// SecureChannel replaces TLS. Without Channel and Credentials, the port uses plain TCP,
	// which is for nodes on one machine.
	SecureChannel SecureChannel
	Members       MembersFunc
	Network       Network // nil selects TCP
	// IsRemoved reports whether a node was removed. Such a node may connect to learn of its
	// removal.
	IsRemoved func(id string) bool
}

// MembersFunc returns the members that this node currently knows. It must be safe for concurrent
// use.
type MembersFunc func() []raft.Server

// IDByAddress returns the id of the member at an address.
func (m MembersFunc) IDByAddress(address raft.ServerAddress) (string, error) {
	for _, s := range m() {
		if s.Address == address {
			return string(s.ID), nil
		}
	}

	return "", fmt.Errorf("%w: no member has the address %s", ErrWrongPeer, address)
}

// ServerAddr implements raft.ServerAddressProvider.
func (m MembersFunc) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	for _, s := range m() {
		if s.ID == id {
			return s.Address, nil
		}
	}

	return "", fmt.Errorf("%w: %.100q is not a member of the cluster", ErrWrongPeer, string(id))
}

// A StreamLayer is a listener that also dials. It must be safe for concurrent use.
type StreamLayer interface {
	net.Listener
	// Dial connects to another node. It returns when ctx is done, at the latest; ctx has no effect
	// on the connection afterwards.
	Dial(ctx context.Context, addr raft.ServerAddress) (net.Conn, error)
}

// A Port accepts and dials connections. It implements raft.StreamLayer.
type Port struct {
	StreamLayer
	dialCtx     context.Context // done after Disconnect
	cancelDials context.CancelFunc
}

// Listen opens the port.
func Listen(cfg Config) (*Port, error) {
	listener, err := NetworkOrTCP(cfg.Network).Listen(cfg.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("listening for the cluster on %s (set cluster.listen if the announced address does not belong to this machine): %w",
			cfg.BindAddr, err)
	}

	if cfg.Credentials == nil && cfg.SecureChannel == nil {
		return NewPort(plainLayer{Listener: listener, network: cfg.Network, advertiseAddr: cfg.AdvertiseAddr}), nil
	}

	return NewPort(&mutualTLSLayer{
		Listener:        listener,
		network:         cfg.Network,
		advertiseAddr:   cfg.AdvertiseAddr,
		localProvince:   cfg.LocalProvince,
		credentials:     cfg.Credentials,
		secureChannel:   cfg.SecureChannel,
		members:         cfg.Members,
		isRemoved:       cfg.IsRemoved,
		recheckInterval: memberRecheckInterval,
	}), nil
}

// NewPort returns a Port over any layer.
func NewPort(l StreamLayer) *Port {
	p := &Port{StreamLayer: l}
	p.dialCtx, p.cancelDials = context.WithCancel(context.Background())
	return p
}

// Dial connects to another node.
func (p *Port) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(p.dialCtx, timeout)
	defer cancel()

	conn, err := p.StreamLayer.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}

	closeConn := func() { _ = conn.Close() }
	return &outboundConn{Conn: conn, stopCloseOnDisconnect: context.AfterFunc(p.dialCtx, closeConn)}, nil
}

// Disconnect closes all dialed connections, including those that are still being opened or are
// dialed later. Raft's shutdown waits for each of its requests, and a request to a frozen or
// unreachable node can take StepTimeout.
func (p *Port) Disconnect() { p.cancelDials() }

// outboundConn is an outgoing connection. Its timeout applies to each chunk of a write, so a slow
// link is not mistaken for a dead one.
type outboundConn struct {
	net.Conn
	stopCloseOnDisconnect func() bool
	minDeadline           time.Time // the earliest deadline for the response; zero if the reader sets its own
}

// SetDeadline implements net.Conn. Each chunk written later extends the deadline to StepTimeout
// from then.
func (c *outboundConn) SetDeadline(t time.Time) error {
	c.minDeadline = t
	return c.Conn.SetDeadline(t)
}

// Write implements net.Conn.
func (c *outboundConn) Write(b []byte) (sentBytes int, err error) {
	for sentBytes < len(b) {
		if err := c.extendDeadline(); err != nil {
			return sentBytes, err
		}

		n, err := c.Conn.Write(b[sentBytes:min(len(b), sentBytes+chunkBytes)])
		sentBytes += n
		if err != nil {
			return sentBytes, err
		}
	}

	return sentBytes, nil
}

// extendDeadline allows StepTimeout for the next chunk, without shortening minDeadline.
func (c *outboundConn) extendDeadline() error {
	stepDeadline := time.Now().Add(StepTimeout)
	switch {
	case c.minDeadline.IsZero():
		return c.Conn.SetWriteDeadline(stepDeadline)
	case stepDeadline.After(c.minDeadline):
		return c.Conn.SetDeadline(stepDeadline)
	}

	return nil
}

// Close implements net.Conn.
func (c *outboundConn) Close() error {
	c.stopCloseOnDisconnect()
	return c.Conn.Close()
}

// plainLayer is unprotected TCP, for nodes on one machine.
type plainLayer struct {
	net.Listener
	network       Network // nil selects TCP
	advertiseAddr string
}

// Addr returns the address under which the other nodes reach this one; it may be a host name.
func (p plainLayer) Addr() net.Addr { return hostPortAddr(p.advertiseAddr) }

// Dial connects to another node.
func (p plainLayer) Dial(ctx context.Context, addr raft.ServerAddress) (net.Conn, error) {
	return NetworkOrTCP(p.network).Dial(ctx, string(addr))
}

type hostPortAddr string

// Network returns "tcp".
func (a hostPortAddr) Network() string { return "tcp" }

// String returns host:port.
func (a hostPortAddr) String() string { return string(a) }

// IsLoopback reports whether host:port can only be an address of this machine.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
