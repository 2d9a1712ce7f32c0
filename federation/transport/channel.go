package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	libtransport "github.com/libp2p/go-libp2p/core/transport"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/trust"
)

const remedyMixed = "either both nodes have federation in tlcp.connections (or a gateway) or neither; see docs/operate/assessment.md"

// A wrapper puts the Channel between TCP and libp2p's upgrader, and thus outside Noise.
type wrapper struct {
	libtransport.Upgrader
	cfg  Config
	gate *admission.Gater
}

// Upgrade receives the outbound connections.
func (w wrapper) Upgrade(
	ctx context.Context,
	t libtransport.Transport,
	raw manet.Conn,
	dir network.Direction,
	id peer.ID,
	scope network.ConnManagementScope,
) (libtransport.CapableConn, error) {
	return w.Upgrader.Upgrade(ctx, t, w.wrap(raw, dir == network.DirInbound), dir, id, scope)
}

// UpgradeGatedMaListener receives a listener that has already applied the gate and the limits by
// address.
func (w wrapper) UpgradeGatedMaListener(
	t libtransport.Transport,
	l libtransport.GatedMaListener,
) libtransport.Listener {
	return w.Upgrader.UpgradeGatedMaListener(t, wrappingListener{l, w})
}

func (w wrapper) wrap(raw manet.Conn, server bool) manet.Conn {
	if w.cfg.TLCP == nil {
		return &bareConn{Conn: raw, log: w.cfg.Logger}
	}

	c := &channelConn{ConnMultiaddrs: raw, gate: w.gate}
	secure := w.cfg.TLCP.Secure(raw, server, func(p trust.Province) { c.province = p })
	c.Conn = secure
	c.handshake = sync.OnceValue(func() error {
		err := secure.Handshake()
		// the last is a port check
		if err == nil || errors.Is(err, net.ErrClosed) || (server && errors.Is(err, io.EOF)) {
			return err
		}

		if server {
			w.cfg.Rejected(admission.ReasonTLCP)
		}

		w.cfg.Logger.Warn("the TLCP handshake with another province failed",
			"address", raw.RemoteAddr().String(), "error", err, "remedy", remedyMixed)
		return err
	})

	return c
}

type wrappingListener struct {
	libtransport.GatedMaListener
	wrapper wrapper
}

// Accept does not wait for the handshake, which runs in the upgrader's goroutine for the connection.
func (l wrappingListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	raw, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}

	admission.CloseOnEviction(scope, raw)
	return l.wrapper.wrap(raw, true), scope, nil
}

// A channelConn performs the Channel's handshake on first use.
type channelConn struct {
	net.Conn
	network.ConnMultiaddrs
	gate      *admission.Gater
	handshake func() error
	province  trust.Province // of the peer's certificates; proven once the handshake has succeeded
}

var errUnverified = errors.New(
	"the peer connected before this node had a national list, so its certificates are unverified",
)

// Read implements net.Conn. A connection with unverified certificates delivers nothing once the
// node admits any peer.
func (c *channelConn) Read(b []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}

	n, err := c.Conn.Read(b)
	if c.province == "" && !c.gate.AdmittedSet().AllowsAnyPeer {
		return 0, errUnverified
	}

	return n, err
}

// Write implements net.Conn.
func (c *channelConn) Write(b []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}

	return c.Conn.Write(b)
}

// A channelGate also requires that the peer of Noise belongs to the province of the Channel's
// certificates.
type channelGate struct {
	*admission.Gater
	cfg Config
}

// InterceptSecured runs after both handshakes, in both directions.
func (g channelGate) InterceptSecured(dir network.Direction, id peer.ID, conn network.ConnMultiaddrs) bool {
	c, ok := conn.(*channelConn)
	if !ok || c.handshake() != nil || !g.Gater.InterceptSecured(dir, id, conn) {
		return false
	}

	if a := g.AdmittedSet(); a.AllowsAnyPeer {
		c.province = "" // no list ties the peer to the certificates
	} else if !a.DialSetFor(id).IsInCluster(id, c.province) {
		g.cfg.Rejected(admission.ReasonTLCP)
		g.cfg.Logger.Warn("a peer showed the TLCP certificates of another province",
			"peer", id, "certified", string(c.province))
		return false
	}

	return true
}

// A bareConn has no Channel. It logs if the peer starts with a TLCP record, because libp2p would
// drop the connection silently.
type bareConn struct {
	manet.Conn
	log   *slog.Logger
	start []byte // the first 3 bytes; owned by the reader
}

// Read implements net.Conn.
func (c *bareConn) Read(b []byte) (int, error) {
	// record type and version
	const (
		alert     = "\x15\x01\x01"
		handshake = "\x16\x01\x01"
	)
	n, err := c.Conn.Read(b)
	if missing := len(alert) - len(c.start); missing > 0 {
		c.start = append(c.start, b[:min(n, missing)]...)
		if s := string(c.start); s == alert || s == handshake {
			c.log.Warn("a peer speaks TLCP, but tlcp.connections of this node lacks federation",
				"address", c.RemoteAddr().String(), "remedy", remedyMixed)
		}
	}

	return n, err
}
