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

// A Cluster is the TLCP channel within a cluster. It is safe for concurrent use.
type Cluster struct{ *tlcpcert.Files }

// OpenCluster loads the files. The pair must name the given node and lead to the CA.
func OpenCluster(cfg tlcpcert.Config, own trust.Province, node string) (*Cluster, error) {
	cfg.SettingName = "tlcp-cluster"
	cfg.CheckPair = func(id *tlcp.Identity, ca *tlcp.Authorities) error {
		return errors.Join(checkOwn(pairOf(id), own, node), ca.Verify(pairOf(id), true, whileInForce(id)))
	}

	files, err := tlcpcert.Open(cfg)
	if err != nil {
		return nil, err
	}

	return &Cluster{files}, nil
}

// whileInForce returns the nearest time at which the pair is in force. Files reports the dates by
// itself.
func whileInForce(id *tlcp.Identity) time.Time {
	return min(
		max(trust.TimeOf(time.Now()), id.SignCert.NotBefore, id.EncryptCert.NotBefore),
		id.SignCert.NotAfter,
		id.EncryptCert.NotAfter,
	).Std()
}

// Expires implements transport.Channel.
func (c *Cluster) ExpiresAt() time.Time { return c.Deadlines("")[0].ExpiresAt.Std() }

// Secure implements transport.Channel.
func (c *Cluster) Secure(raw net.Conn, server bool, check func(trust.Province, string) error) transport.SecureConn {
	cfg := c.ClientConfig()
	cfg.VerifyPeer = func(p *tlcp.Peer) error {
		province, id, err := nodeOf(p)
		if err != nil {
			return err
		}

		return check(province, id)
	}

	return clusterConn{secure(raw, server, cfg)}
}

func secure(raw net.Conn, server bool, cfg *tlcp.Config) *tlcp.Conn {
	if !server {
		return tlcp.Client(raw, cfg)
	}

	cfg.ClientAuth = tlcp.RequireClientCert
	return tlcp.Server(raw, cfg)
}

type clusterConn struct{ *tlcp.Conn }

// HandshakeContext adds the errors of package transport.
func (c clusterConn) HandshakeContext(ctx context.Context) error {
	err := c.Conn.HandshakeContext(ctx)
	alert, alerted := errors.AsType[tlcp.Alert](err)
	switch {
	case alert.IsInternalError(), errors.Is(err, sm2sig.ErrUnavailable):
		return fmt.Errorf("%w: %w", transport.ErrNoKeys, err)
	case errors.Is(err, tlcp.ErrNotTLCP):
		return fmt.Errorf("%w; %w", err, transport.ErrProtocolMismatch)
	case errors.Is(err, certs.ErrNotInForce):
		return fmt.Errorf("%w: %w", transport.ErrExpired, err)
	case alerted:
		return fmt.Errorf("%w: %w", transport.ErrRejected, err)
	}

	return err
}
