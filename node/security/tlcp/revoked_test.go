package tlcp

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/emmansun/gmsm/smx509"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

func revoking(c *certs.Certificate) *CAPool {
	return NewCAPool([]*certs.Certificate{root.cert}, c.CanonicalKeyID())
}

func TestRevokedKeyFailsTheHandshake(t *testing.T) {
	renewed := root.certify("client", smx509.KeyUsageDigitalSignature, clientID.SignKey.CryptoSigner().Public())
	for name, c := range map[string]struct {
		revoked  *certs.Certificate
		byClient bool
	}{
		"the client's signing key":       {clientID.SignCert, false},
		"the client's encryption key":    {clientID.EncryptCert, false},
		"its key in another certificate": {renewed, false},
		"the server's signing key":       {serverID.SignCert, true},
		"the server's encryption key":    {serverID.EncryptCert, true},
	} {
		a, b := sockets(t)
		cc, sc := configs()
		cc.Authorities = always(revoking(c.revoked))
		sc.Authorities = always(revoking(c.revoked))
		owner, other := shake(Client(a, cc), Server(b, sc))
		if c.byClient {
			owner, other = other, owner
		}

		if !errors.Is(other, ErrRevoked) || !errors.Is(owner, alertCertificateRevoked) {
			t.Errorf("revoking %s: its owner gets %v and the other side %v, want the alert and ErrRevoked",
				name, owner, other)
		}
	}
}

func TestRevokedKeyEndsAnOpenConnection(t *testing.T) {
	for name, use := range map[string]func(*Conn, []byte) (int, error){"Read": (*Conn).Read, "Write": (*Conn).Write} {
		var current atomic.Pointer[CAPool]
		current.Store(revoking(root.identity("another").SignCert))
		a, b := sockets(t)
		cc, sc := configs()
		sc.Authorities = current.Load
		client := Client(a, cc)
		server := Server(b, sc)
		mustShake(t, client, server)
		must(client.Write([]byte{1}))
		must(client.Write([]byte{2}))
		must(server.Read(make([]byte, 1)))

		current.Store(revoking(clientID.SignCert))
		if n, err := use(server, make([]byte, 1)); n != 0 || !errors.Is(err, ErrRevoked) {
			t.Errorf("%s() = %d, %v, want ErrRevoked", name, n, err)
		}

		server.Close()
		if n, err := client.Read(make([]byte, 1)); n != 0 || err == nil {
			t.Errorf("after %s(), the revoked client reads %d, %v, want an error", name, n, err)
		}
	}
}
