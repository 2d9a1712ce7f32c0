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

const tlcpMismatchRemedy = "either both nodes or neither must have federation in tlcp.connections (or use a gateway); see docs/reference/assessment.md"

// A tlcpUpgrader puts the Channel between TCP and libp2p's upgrader, and thus outside Noise.
type tlcpUpgrader struct {
	libtransport.Upgrader
	cfg   Config
	gater *admission.Gater
}

// Upgrade receives the outbound connections.
func (u tlcpUpgrader) Upgrade(
	ctx context.Context,
	t libtransport.Transport,
	rawConn manet.Conn,
	dir network.Direction,
	id peer.ID,
	scope network.ConnManagementScope,
) (libtransport.CapableConn, error) {
	return u.Upgrader.Upgrade(ctx, t, u.wrapConn(rawConn, dir == network.DirInbound), dir, id, scope)
}

// UpgradeGatedMaListener receives a listener that has already applied the gater and the per-address
// limits.
func (u tlcpUpgrader) UpgradeGatedMaListener(
	t libtransport.Transport,
	l libtransport.GatedMaListener,
) libtransport.Listener {
	return u.Upgrader.UpgradeGatedMaListener(t, wrappingListener{l, u})
}

func (u tlcpUpgrader) wrapConn(rawConn manet.Conn, isServer bool) manet.Conn {
	if u.cfg.TLCP == nil {
		return &nonTLCPConn{Conn: rawConn, log: u.cfg.Logger}
	}

	conn := &tlcpConn{ConnMultiaddrs: rawConn, gater: u.gater}
	secureConn := u.cfg.TLCP.Secure(rawConn, isServer, func(p trust.Province) { conn.certifiedProvince = p })
	conn.Conn = secureConn
	conn.handshake = sync.OnceValue(func() error {
		err := secureConn.Handshake()
		if err == nil {
			return nil
		}

		isPortCheck := isServer && errors.Is(err, io.EOF)
		if isPortCheck || errors.Is(err, net.ErrClosed) {
			return err
		}

		if isServer {
			u.cfg.OnReject(admission.ReasonTLCP)
		}

		u.cfg.Logger.Warn("the TLCP handshake with another province failed",
			"address", rawConn.RemoteAddr().String(), "error", err, "remedy", tlcpMismatchRemedy)
		return err
	})

	return conn
}

type wrappingListener struct {
	libtransport.GatedMaListener
	upgrader tlcpUpgrader
}

// Accept does not wait for the handshake, which runs in the upgrader's goroutine for the connection.
func (l wrappingListener) Accept() (manet.Conn, network.ConnManagementScope, error) {
	raw, scope, err := l.GatedMaListener.Accept()
	if err != nil {
		return nil, nil, err
	}

	admission.CloseOnEviction(scope, raw)
	return l.upgrader.wrapConn(raw, true), scope, nil
}

// A tlcpConn performs the Channel's handshake on first use.
type tlcpConn struct {
	net.Conn
	network.ConnMultiaddrs
	gater             *admission.Gater
	handshake         func() error
	certifiedProvince trust.Province // from the peer's certificates; proven once the handshake has succeeded
}

var errCertificatesUnverified = errors.New("the peer connected before this node had a national list, so its certificates are unverified")

// Read implements net.Conn. A connection with unverified certificates delivers nothing once the
// node admits any peer.
func (c *tlcpConn) Read(b []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}

	n, err := c.Conn.Read(b)
	if c.certifiedProvince == "" && !c.gater.AdmittedSet().AllowsAnyPeer {
		return 0, errCertificatesUnverified
	}

	return n, err
}

// Write implements net.Conn.
func (c *tlcpConn) Write(b []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}

	return c.Conn.Write(b)
}

// A tlcpGater also requires that the peer authenticated by Noise belongs to the province of the
// Channel's certificates.
type tlcpGater struct {
	*admission.Gater
	cfg Config
}

// InterceptSecured runs after both handshakes, in both directions.
func (g tlcpGater) InterceptSecured(dir network.Direction, id peer.ID, conn network.ConnMultiaddrs) bool {
	c, ok := conn.(*tlcpConn)
	if !ok || c.handshake() != nil || !g.Gater.InterceptSecured(dir, id, conn) {
		return false
	}

	if admittedSet := g.AdmittedSet(); admittedSet.AllowsAnyPeer {
		c.certifiedProvince = "" // no list ties the peer to the certificates
	} else if !admittedSet.DialSetFor(id).IsInCluster(id, c.certifiedProvince) {
		g.cfg.OnReject(admission.ReasonTLCP)
		g.cfg.Logger.Warn("a peer presented the TLCP certificates of a different province",
			"peer", id, "certified", string(c.certifiedProvince))
		return false
	}

	return true
}

// A nonTLCPConn has no Channel. It logs if the peer starts with a TLCP record, because libp2p would
// drop the connection silently.
type nonTLCPConn struct {
	manet.Conn
	log        *slog.Logger
	firstBytes []byte // the first 3 bytes; owned by the reader
}

// Read implements net.Conn.
func (t *nonTLCPConn) Read(b []byte) (int, error) {
	// A TLCP record starts with its type and version.
	const (
		tlcpAlertPrefix     = "\x15\x01\x01"
		tlcpHandshakePrefix = "\x16\x01\x01"
	)
	n, err := t.Conn.Read(b)
	if missingBytes := len(tlcpAlertPrefix) - len(t.firstBytes); missingBytes > 0 {
		t.firstBytes = append(t.firstBytes, b[:min(n, missingBytes)]...)
		if s := string(t.firstBytes); s == tlcpAlertPrefix || s == tlcpHandshakePrefix {
			t.log.Warn("a peer uses TLCP, but this node's tlcp.connections does not include federation",
				"address", t.RemoteAddr().String(), "remedy", tlcpMismatchRemedy)
		}
	}

	return n, err
}
