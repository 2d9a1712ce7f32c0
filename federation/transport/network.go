package transport

import (
	"context"
	"net"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libtransport "github.com/libp2p/go-libp2p/core/transport"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// A Network opens connections by host:port in place of TCP. Their addresses must be of the type
// *net.TCPAddr. It must be safe for concurrent use.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// networkTransport is a libp2p transport for TCP addresses on a Network. The gater, the limits,
// Noise and yamux work as they do over TCP.
type networkTransport struct {
	network   Network
	upgrader  libtransport.Upgrader
	resources network.ResourceManager
}

func (t *networkTransport) CanDial(multiaddr.Multiaddr) bool { return true }
func (t *networkTransport) Protocols() []int                 { return []int{multiaddr.P_TCP} }
func (t *networkTransport) Proxy() bool                      { return false }

func (t *networkTransport) Dial(
	ctx context.Context,
	remoteAddr multiaddr.Multiaddr,
	id peer.ID,
) (libtransport.CapableConn, error) {
	_, address, err := manet.DialArgs(remoteAddr)
	if err != nil {
		return nil, err
	}

	rawConn, err := t.network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}

	conn, err := manet.WrapNetConn(rawConn)
	if err != nil {
		_ = rawConn.Close()
		return nil, err
	}

	scope, err := t.resources.OpenConnection(network.DirOutbound, true, remoteAddr)
	if err != nil {
		_ = rawConn.Close()
		return nil, err
	}

	return t.upgrader.Upgrade(ctx, t, conn, network.DirOutbound, id, scope)
}

func (t *networkTransport) Listen(listenAddr multiaddr.Multiaddr) (libtransport.Listener, error) {
	_, address, err := manet.DialArgs(listenAddr)
	if err != nil {
		return nil, err
	}

	rawListener, err := t.network.Listen(address)
	if err != nil {
		return nil, err
	}

	l, err := manet.WrapNetListener(rawListener)
	if err != nil {
		_ = rawListener.Close()
		return nil, err
	}

	return t.upgrader.UpgradeGatedMaListener(t, t.upgrader.GateMaListener(l)), nil
}
