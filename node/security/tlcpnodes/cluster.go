package tlcpnodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// A ClusterChannel is the TLCP channel within a cluster. It is safe for concurrent use.
type ClusterChannel struct{ *tlcpcert.Reloader }

// OpenCluster loads the files. The certificate pair must name the given node and chain to the CA.
func OpenCluster(cfg tlcpcert.Config, localProvince trust.Province, nodeID string) (*ClusterChannel, error) {
	cfg.SettingName = "tlcp-cluster"
	cfg.CheckPair = func(id *tlcp.Identity, caPool *tlcp.CAPool) error {
		return errors.Join(
			checkNodeName(pairOf(id), localProvince, nodeID),
			caPool.Verify(pairOf(id), true, nearestValidTime(id)),
		)
	}

	reloader, err := tlcpcert.Open(cfg)
	if err != nil {
		return nil, err
	}

	return &ClusterChannel{reloader}, nil
}

// nearestValidTime returns the time nearest to now at which the pair is in force. The Reloader
// reports problems with the validity period separately.
func nearestValidTime(id *tlcp.Identity) time.Time {
	return min(
		max(trust.TimeOf(time.Now()), id.SignCert.NotBefore, id.EncryptCert.NotBefore),
		id.SignCert.NotAfter,
		id.EncryptCert.NotAfter,
	).Std()
}

// ExpiresAt implements transport.SecureChannel.
func (c *ClusterChannel) ExpiresAt() time.Time { return c.Deadlines("")[0].ExpiresAt.Std() }

// Secure implements transport.SecureChannel.
func (c *ClusterChannel) Secure(
	rawConn net.Conn,
	isServer bool,
	checkPeer func(trust.Province, string) error,
) transport.SecureConn {
	cfg := c.ClientConfig()
	cfg.VerifyPeer = func(p *tlcp.Peer) error {
		province, nodeID, err := nodeOf(p)
		if err != nil {
			return err
		}

		return checkPeer(province, nodeID)
	}

	return clusterConn{newTLCPConn(rawConn, isServer, cfg)}
}

func newTLCPConn(rawConn net.Conn, isServer bool, cfg *tlcp.Config) *tlcp.Conn {
	if !isServer {
		return tlcp.Client(rawConn, cfg)
	}

	cfg.ClientAuth = tlcp.RequireClientCert
	return tlcp.Server(rawConn, cfg)
}

type clusterConn struct{ *tlcp.Conn }

// HandshakeContext runs the handshake and wraps its error in the matching error of package
// transport.
func (c clusterConn) HandshakeContext(ctx context.Context) error {
	err := c.Conn.HandshakeContext(ctx)
	alert, isAlert := errors.AsType[tlcp.Alert](err)
	switch {
	case alert.IsInternalError(), errors.Is(err, sm2sig.ErrUnavailable):
		return fmt.Errorf("%w: %w", transport.ErrKeysUnavailable, err)
	case errors.Is(err, tlcp.ErrNotTLCP):
		return fmt.Errorf("%w; %w", err, transport.ErrProtocolMismatch)
	case errors.Is(err, certs.ErrNotInForce):
		return fmt.Errorf("%w: %w", transport.ErrCertificateNotInForce, err)
	case isAlert:
		return fmt.Errorf("%w: %w", transport.ErrHandshakeRejected, err)
	}

	return err
}
