package tlcp

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func newPoolRevoking(c *certs.Certificate) *CAPool {
	return NewCAPool([]*certs.Certificate{rootCA.cert}, c.CanonicalKeyID())
}

func TestRevokedKeyFailsTheHandshake(t *testing.T) {
	renewed := rootCA.certify("client", smx509.KeyUsageDigitalSignature, clientIdentity.SignKey.CryptoSigner().Public())
	for name, c := range map[string]struct {
		revoked          *certs.Certificate
		detectedByClient bool
	}{
		"the client's signing key":       {clientIdentity.SignCert, false},
		"the client's encryption key":    {clientIdentity.EncryptCert, false},
		"its key in another certificate": {renewed, false},
		"the server's signing key":       {serverIdentity.SignCert, true},
		"the server's encryption key":    {serverIdentity.EncryptCert, true},
	} {
		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		clientCfg.Authorities = always(newPoolRevoking(c.revoked))
		serverCfg.Authorities = always(newPoolRevoking(c.revoked))
		ownerErr, peerErr := runHandshake(Client(a, clientCfg), Server(b, serverCfg))
		if c.detectedByClient {
			ownerErr, peerErr = peerErr, ownerErr
		}

		if !errors.Is(peerErr, ErrRevoked) || !errors.Is(ownerErr, alertCertificateRevoked) {
			t.Errorf("revoking %s: its owner gets %v and the other side %v, want the alert and ErrRevoked",
				name, ownerErr, peerErr)
		}
	}
}

// The client's key is revoked after the handshake, with one byte still unread. The server's next
// Read or Write fails with ErrRevoked, and the client receives no data.
func TestRevokedKeyEndsAnOpenConnection(t *testing.T) {
	for name, use := range map[string]func(*Conn, []byte) (int, error){"Read": (*Conn).Read, "Write": (*Conn).Write} {
		var current atomic.Pointer[CAPool]
		current.Store(newPoolRevoking(rootCA.issueIdentity("another").SignCert))
		a, b := newSocketPair(t)
		clientCfg, serverCfg := newMutualAuthConfigs()
		serverCfg.Authorities = current.Load
		client := Client(a, clientCfg)
		server := Server(b, serverCfg)
		mustHandshake(t, client, server)
		must(client.Write([]byte{1}))
		must(client.Write([]byte{2}))
		must(server.Read(make([]byte, 1)))

		current.Store(newPoolRevoking(clientIdentity.SignCert))
		if n, err := use(server, make([]byte, 1)); n != 0 || !errors.Is(err, ErrRevoked) {
			t.Errorf("%s() = %d, %v, want ErrRevoked", name, n, err)
		}

		server.Close()
		if n, err := client.Read(make([]byte, 1)); n != 0 || err == nil {
			t.Errorf("after %s(), the revoked client reads %d, %v, want an error", name, n, err)
		}
	}
}
